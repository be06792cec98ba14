"""Users, their credentials, and the ways to sign in."""
