// Package apiv1 holds the JSON models of the REST API, which the server, the Go client and the CLI share.
//
// models.gen.go is generated from ../openapi.yaml and overlay.yaml. The other files map the models to and from the
// types of package session: FromX returns the model of a session type, and the method ToDomain is its inverse. ToDomain
// of a response takes the session.ResponseMeta from the response headers. A mapping shares slices and maps with its
// input.
package apiv1

//go:generate go run github.com/oapi-codegen/oapi-codegen/v2/cmd/oapi-codegen@v2.8.2 -config oapi-codegen.yaml ../openapi.yaml
