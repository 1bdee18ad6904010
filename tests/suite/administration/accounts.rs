//! Password resets, invitations and two-factor sign-in.
