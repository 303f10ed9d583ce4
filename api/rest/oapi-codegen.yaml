# Routes of ../openapi.yaml, for Echo v4. The models are in ../apiv1.
package: rest
output: routes.gen.go
generate:
  echo-server: true
additional-imports:
  - package: github.com/hydrastore/hydrastore/api/apiv1
output-options:
  name-normalizer: ToCamelCaseWithInitialisms
  prefer-skip-optional-pointer: true
  overlay:
    path: ../apiv1/overlay.yaml
  # Parameters are read by bind.go: strictly, with errors that name the field, and without reflection.
  user-templates:
    echo/echo-interface.tmpl: "// This file binds parameters and registers routes; the handlers are methods of Handler.\n\n"
    echo/echo-wrappers.tmpl: templates/wrappers.tmpl
    echo/echo-register.tmpl: templates/register.tmpl
