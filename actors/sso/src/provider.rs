//! Talks to an OpenID Connect provider, with the node's clock and its guarded HTTP client. Metadata and keys are read
//! for each sign-in, so a change of keys takes effect at once.

use crate::flow::Flow;
use crate::people;
use crate::settings::{self, Settings};
use actors_context::Context;
use actors_context::http_client::{DeliveryError, WebhookRequest};
use futures::{TryStreamExt, future::BoxFuture};
use openidconnect::core::{
    CoreAuthenticationFlow, CoreClient, CoreClientAuthMethod, CoreGenderClaim,
    CoreJweContentEncryptionAlgorithm, CoreJwsSigningAlgorithm, CoreProviderMetadata, CoreUserInfoClaims,
};
use openidconnect::http::{Method, StatusCode};
use openidconnect::url::{Host, Url};
use openidconnect::{
    AdditionalClaims, AsyncHttpClient, AuthType, AuthUrl, AuthorizationCode, ClientId, ClientSecret,
    CsrfToken, HttpRequest, HttpResponse, IssuerUrl, JsonWebKeySet, Nonce, OAuth2TokenResponse,
    PkceCodeChallenge, PkceCodeVerifier, RedirectUrl, Scope, TokenResponse,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::error::Error;
use std::time::{Duration, UNIX_EPOCH};

/// Maximum duration of one request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum size of the provider's metadata, and of its keys, in bytes.
const DOCUMENT_BYTES_MAX: usize = 256 * 1024;
/// Maximum length of an explanation, in characters. It may quote the provider.
const EXPLANATION_CHARS_MAX: usize = 300;
const INSECURE: &str = "its URLs must start with https://";

/// Entra ID's subject differs for each application. Its directory knows a person by this object id.
#[derive(Debug, Serialize, Deserialize)]
struct ObjectId {
    #[serde(default)]
    oid: Value,
}

impl AdditionalClaims for ObjectId {}

type IdToken = openidconnect::IdToken<
    ObjectId,
    CoreGenderClaim,
    CoreJweContentEncryptionAlgorithm,
    CoreJwsSigningAlgorithm,
>;

/// What the provider says about a person. Missing claims are empty.
pub(crate) struct Claims {
    pub(crate) subject: String,
    /// The ids under which a directory may know the person.
    pub(crate) external_ids: Vec<String>,
    pub(crate) email: String,
    /// The same address if the provider has verified it.
    pub(crate) verified_email: String,
    pub(crate) user_name: String,
    pub(crate) name: String,
}

impl Claims {
    fn of(token: &Value, user_info: &Value) -> Self {
        let text = |value: &Value| value.as_str().filter(|text| !text.is_empty()).map(str::to_owned);
        let claim = |name: &str| text(&token[name]).or_else(|| text(&user_info[name]));
        // An address and its verification must come from the same source.
        let source = if user_info["email"].is_string() { user_info } else { token };
        let email = text(&source["email"]).filter(|email| people::is_address(email));
        Self {
            subject: claim("sub").unwrap_or_default(),
            external_ids: claim("sub").into_iter().chain(claim("oid")).collect(),
            verified_email: email.clone().filter(|_| source["email_verified"] == true).unwrap_or_default(),
            email: email.unwrap_or_default(),
            user_name: ["preferred_username", "email", "name"]
                .into_iter()
                .find_map(claim)
                .unwrap_or_default(),
            name: claim("name").unwrap_or_default(),
        }
    }
}

struct Http(Context);

impl<'c> AsyncHttpClient<'c> for Http {
    type Error = DeliveryError;
    type Future = BoxFuture<'c, Result<HttpResponse, DeliveryError>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        Box::pin(async move {
            let (status, body) = match self.0.host.timeout(REQUEST_TIMEOUT, self.send(request)).await {
                Err(_) | Ok(Err(DeliveryError::Late)) => {
                    Err(DeliveryError::Lost("no response in time".into()))
                }
                Ok(sent) => sent,
            }?;
            let mut response = HttpResponse::new(body);
            *response.status_mut() = StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_GATEWAY);
            Ok(response)
        })
    }
}

impl Http {
    async fn send(&self, request: HttpRequest) -> Result<(u16, Vec<u8>), DeliveryError> {
        let refuse = |why: &str| DeliveryError::Unreached(why.to_owned());
        let client = self.0.courier.get().ok_or_else(|| refuse("this node sends no HTTP requests"))?;
        let url =
            Some(request.uri().to_string()).filter(|url| is_secure(url)).ok_or_else(|| refuse(INSECURE))?;
        // Only posts carry headers. A UserInfo endpoint must accept both methods.
        if request.method() == Method::POST || request.headers().contains_key("authorization") {
            let mut headers = vec![("content-length", request.body().len().to_string())];
            for name in ["accept", "authorization", "content-type"] {
                let value = request.headers().get(name).and_then(|value| value.to_str().ok());
                headers.extend(value.map(|value| (name, value.to_owned())));
            }
            let response = client.post(WebhookRequest { url, headers, body: request.into_body() }).await?;
            return Ok((response.status, response.body));
        }
        let (mut file, mut body) = (client.download(&url).await?, Vec::new());
        while let Some(piece) = file.pieces.try_next().await? {
            body.extend_from_slice(&piece);
            if body.len() > DOCUMENT_BYTES_MAX {
                return Err(DeliveryError::Lost(format!(
                    "the response is larger than {DOCUMENT_BYTES_MAX} bytes"
                )));
            }
        }
        Ok((file.status, body))
    }
}

/// Returns whether a URL uses HTTPS, or HTTP within one machine.
fn is_secure(url: &str) -> bool {
    Url::parse(url).is_ok_and(|url| match (url.scheme(), url.host()) {
        ("https", _) | ("http", Some(Host::Domain("localhost"))) => true,
        ("http", Some(Host::Ipv4(address))) => address.is_loopback(),
        ("http", Some(Host::Ipv6(address))) => address.is_loopback(),
        _ => false,
    })
}

/// Returns an error and its causes as one short line.
fn explain(error: impl Error) -> String {
    let causes = std::iter::successors(error.source(), |&cause| cause.source());
    let text = causes.fold(error.to_string(), |text, cause| format!("{text}: {cause}"));
    text.trim_end_matches('.').chars().filter(|c| !c.is_control()).take(EXPLANATION_CHARS_MAX).collect()
}

/// Reads a provider's metadata and keys.
pub(crate) async fn discover(context: &Context, issuer: &str) -> Result<CoreProviderMetadata, String> {
    let issuer = IssuerUrl::new(issuer.to_owned()).map_err(|_| INSECURE)?;
    if issuer.url().query().is_some() || issuer.url().fragment().is_some() {
        return Err("an issuer URL has no query or fragment".to_owned());
    }
    let http = Http(context.clone());
    let metadata = CoreProviderMetadata::discover_async(issuer, &http).await.map_err(explain)?;
    // The web client navigates to this URL, so it must never be a script.
    if is_secure(metadata.authorization_endpoint().as_str()) {
        Ok(metadata)
    } else {
        Err(INSECURE.to_owned())
    }
}

fn redirect_url(context: &Context, flow: &Flow) -> Result<RedirectUrl, String> {
    RedirectUrl::new(settings::redirect_url(context, &flow.workspace)).map_err(explain)
}

/// Returns the provider's page at which an attempt begins.
pub(crate) fn authorization_url(
    context: &Context,
    settings: &Settings,
    flow: &Flow,
) -> Result<String, String> {
    let issuer = IssuerUrl::new(settings.issuer.clone()).map_err(explain)?;
    let client =
        CoreClient::new(ClientId::new(settings.client_id.clone()), issuer, JsonWebKeySet::new(Vec::new()))
            .set_auth_uri(AuthUrl::new(settings.authorization_url.clone()).map_err(explain)?)
            .set_redirect_uri(redirect_url(context, flow)?);
    let [state, nonce, verifier] =
        ["state", "nonce", "verifier"].map(|purpose| flow.derive(purpose, settings));
    let request = client
        .authorize_url(
            CoreAuthenticationFlow::AuthorizationCode,
            || CsrfToken::new(state),
            || Nonce::new(nonce),
        )
        .add_scopes(["email", "profile"].map(|scope| Scope::new(scope.to_owned())))
        .set_pkce_challenge(PkceCodeChallenge::from_code_verifier_sha256(&PkceCodeVerifier::new(verifier)));
    Ok(request.url().0.into())
}

/// Exchanges a code for an ID token, and checks its signature, issuer, audience, expiry and nonce.
pub(crate) async fn redeem(
    context: &Context,
    settings: &Settings,
    flow: &Flow,
    code: String,
) -> Result<Claims, String> {
    let metadata = Box::pin(discover(context, &settings.issuer)).await?;
    let methods = metadata.token_endpoint_auth_methods_supported();
    let has_basic = methods.is_none_or(|methods| methods.contains(&CoreClientAuthMethod::ClientSecretBasic));
    let secret =
        Some(settings.client_secret.clone()).filter(|secret| !secret.is_empty()).map(ClientSecret::new);
    let client =
        CoreClient::from_provider_metadata(metadata, ClientId::new(settings.client_id.clone()), secret)
            .set_auth_type(if has_basic { AuthType::BasicAuth } else { AuthType::RequestBody })
            .set_redirect_uri(redirect_url(context, flow)?);
    let http = Http(context.clone());
    let request = client.exchange_code(AuthorizationCode::new(code)).map_err(explain)?;
    let request = request.set_pkce_verifier(PkceCodeVerifier::new(flow.derive("verifier", settings)));
    let tokens = request.request_async(&http).await.map_err(explain)?;
    let (subject, claims) = {
        let token: IdToken =
            tokens.id_token().ok_or("it sent no ID token")?.to_string().parse().map_err(explain)?;
        let now = UNIX_EPOCH + Duration::from_micros(context.host.now_us());
        let verifier = client.id_token_verifier().set_time_fn(move || now.into());
        let claims = token.claims(&verifier, &Nonce::new(flow.derive("nonce", settings))).map_err(explain)?;
        (claims.subject().clone(), json!(claims))
    };
    if subject.is_empty() {
        return Err("its ID token has no subject".to_owned());
    }
    // Some providers leave the profile out of the token. Signing in does not depend on it.
    let mut user_info = Value::Null;
    if claims["email_verified"].is_null()
        && let Ok(request) = client.user_info(tokens.access_token().clone(), Some(subject))
        && tokens.access_token().secret().bytes().all(|byte| byte.is_ascii_graphic())
    {
        let answer: Result<CoreUserInfoClaims, _> = request.request_async(&http).await;
        user_info = json!(answer.ok());
    }
    Ok(Claims::of(&claims, &user_info))
}
