//! Says on every page that the store is a rehearsal of a restore.

use crate::proxy::whole_body;
use crate::route::Route;
use crate::{HttpResponse, full_body, page};
use actors_model::language::Language;
use hyper::HeaderMap;
use hyper::header::{self, HeaderName, HeaderValue};

/// Every response has this header. The web client needs it if its page comes from the browser's cache.
const HEADER: HeaderName = HeaderName::from_static("waggle-rehearsal");

/// What is added to the response to one request.
pub(super) struct Notice {
    language: Language,
    is_page: bool,
}

impl Notice {
    /// Makes the request for a page ask for its plain text, and returns the notice for its response.
    pub(super) fn prepare(route: Route<'_>, request: &mut HeaderMap) -> Self {
        let is_page = match route {
            Route::Home | Route::SignIn(_) | Route::Authorize | Route::Unsubscribe(_) => true,
            Route::Asset(name) => name.ends_with(".html"),
            _ => false,
        };
        if is_page {
            request.remove(header::ACCEPT_ENCODING);
            request.remove(header::IF_NONE_MATCH);
        }
        Self { language: page::accepted_language(request), is_page }
    }

    pub(super) fn add_to(self, response: &mut HttpResponse) {
        let headers = response.headers_mut();
        headers.insert(HEADER, HeaderValue::from_static("true"));
        let is_html =
            headers.get(header::CONTENT_TYPE).is_some_and(|kind| kind.as_bytes().starts_with(b"text/html"));
        if !self.is_page || !is_html {
            return;
        }
        let Some(body) = whole_body(response) else { return };

        let mut html = String::from_utf8_lossy(&body).into_owned();
        let text = self.language.text("Rehearsal: this is a copy, not the real server.");
        let end = html.rfind("</body>").or_else(|| html.rfind("</html>")).unwrap_or(html.len());
        html.insert_str(end, &format!("<p class=\"rehearsal\" role=\"note\">{text}</p>"));

        response.headers_mut().remove(header::ETAG);
        *response.body_mut() = full_body(html);
    }
}
