title: Google
discovery:
  jwks_uri: ^https://www\.googleapis\.com/
defaults:
  user_claim: email
  # A private Google account can have a verified address in any domain. Only Workspace accounts have this claim.
  domain_claim: hd
  # Google rejects the scope offline_access, and issues a refresh token only together with its consent screen.
  authorization_parameters: {access_type: offline, prompt: consent}
  reauthentication_prompt: select_account consent
  auth_time: callback
notes:
  - Google sends no groups. Use allowed_domains, allowed_users and user_roles.
  - Google cannot be made to ask for the password again, so every login counts as recent.
  - Revoking one token would log the user out on all devices, so a logout here stays local.
