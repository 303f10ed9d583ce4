# Models and parameters of ../openapi.yaml.
package: apiv1
output: models.gen.go
generate:
  models: true
compatibility:
  old-merge-schemas: true # allOf embeds its parts, so a session field is mapped once
additional-imports:
  - package: net/netip
  - package: github.com/hydrastore/hydrastore/session
output-options:
  name-normalizer: ToCamelCaseWithInitialisms
  additional-initialisms: [MD5, SID]
  prefer-skip-optional-pointer: true
  prefer-skip-optional-pointer-with-omitzero: true
  overlay:
    path: overlay.yaml
  type-mapping:
    string:
      formats:
        date-time: {type: Timestamp}
    number:
      formats:
        double: {type: Seconds}
