package api

import _ "embed"

// document is openapi.yaml, from which the server interface and the client types are generated.
//
//go:embed openapi.yaml
var document []byte

// OpenAPIDocument returns a copy of the OpenAPI document that /openapi.yaml serves.
func OpenAPIDocument() []byte { return append([]byte(nil), document...) }
