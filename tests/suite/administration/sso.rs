//! Single sign-on and provisioning.
