title: Microsoft
discovery:
  jwks_uri: /discovery/v2\.0/keys$
defaults:
  scopes: [profile, email, offline_access]
  user_claim: preferred_username
  email_verified_claim: xms_edov
  end_session: true
notes:
  - The issuer is https://login.microsoftonline.com/TENANT_ID/v2.0, not one for several tenants.
  - Add the optional claims auth_time, email and xms_edov to the ID token.
  - Groups are object IDs. Send only the groups assigned to the application, because Entra ID omits more than 200.
