title: Dex
discovery:
  jwks_uri: /keys$
  authorization_endpoint: /auth$
  device_authorization_endpoint: /device/code$
defaults:
  scopes: [profile, email, groups, offline_access]
  user_claim: email
  refresh_token_per_user: true
  auth_time: callback
notes:
  - Dex notices a disabled user only if its connector asks the upstream provider at each refresh.
  - Dex reports that with status 500, so the sessions last for up to oidc.max_outage. Disable the user here, too.
  - Dex sends no auth_time, so every login counts as recent.
