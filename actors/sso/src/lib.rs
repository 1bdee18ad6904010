//! Single sign-on by OpenID Connect, and provisioning by SCIM.
