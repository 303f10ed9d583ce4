title: Okta
discovery:
  jwks_uri: /oauth2/([^/]+/)?v1/keys$
defaults:
  scopes: [profile, email, groups, offline_access]
  user_claim: preferred_username
  end_session: true
  revoke_token: true
notes:
  - Allow the grant type Refresh Token, and set a filter for the groups claim.
  - A custom authorization server has no scope groups until you add it.
