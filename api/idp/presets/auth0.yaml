title: Auth0
discovery:
  jwks_uri: \.auth0\.com/
defaults:
  scopes: [profile, email, offline_access]
  user_claim: email
  end_session: true
  revoke_token: true
notes:
  - The issuer ends with a slash.
  - Auth0 sends no groups. Add a claim with an Action, and name it in groups_claim.
  - Keep the tenant's setting "Refresh Token Revocation Deletes Grant" off, or a logout affects all devices.
