title: Keycloak
discovery:
  jwks_uri: /protocol/openid-connect/certs$
defaults:
  user_claim: preferred_username
  end_session: true
  revoke_token: true
notes:
  - Add a "Group Membership" mapper with the claim name groups, and turn "Full group path" off.
  - Do not request offline_access. Such tokens outlast a logout at Keycloak.
