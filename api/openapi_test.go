package api_test

import (
	"context"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/labstack/echo/v4"
)

func TestOpenAPI_Valid(t *testing.T) {
	t.Parallel()
	if err := document(t).Validate(context.Background()); err != nil {
		t.Fatal(err)
	}
}

func TestOpenAPI_Served(t *testing.T) {
	t.Parallel()
	h := newFixture(t)
	r := h.do(request{method: "GET", target: "/openapi.yaml"})
	body, err := io.ReadAll(r.Body)
	if err != nil || r.StatusCode != 200 || !strings.HasPrefix(string(body), "openapi: 3.0.3") {
		t.Fatalf("got %d, %v, %.40q", r.StatusCode, err, body)
	}
}

// The router and the document are compared in both directions. The document describes HEAD on GET routes and OPTIONS on
// health checks in prose only.
func TestOpenAPI_MatchesRouter(t *testing.T) {
	t.Parallel()
	parameter := regexp.MustCompile(`:([a-z_]+)`)
	served := map[string]bool{}
	for _, operator := range []bool{false, true} {
		for _, route := range newFixture(t).server.Handler(operator).(*echo.Echo).Routes() {
			served[route.Method+" "+parameter.ReplaceAllString(route.Path, "{$1}")] = true
		}
	}
	documented := map[string]bool{echo.RouteNotFound + " /v1/forward-auth": true} // it accepts every method
	for path, item := range document(t).Paths.Map() {
		for method := range item.Operations() {
			documented[method+" "+path] = true
			if method == http.MethodGet {
				documented["HEAD "+path] = true
			}
			if slices.Contains(healthPaths(), path) {
				documented["OPTIONS "+path] = true
			}
		}
	}
	if got, want := slices.Sorted(maps.Keys(served)), slices.Sorted(maps.Keys(documented)); !slices.Equal(got, want) {
		t.Errorf("served:\n%v\ndocumented:\n%v", got, want)
	}
}

// Every operation documents the errors that it can return.
func TestOpenAPI_ListsErrors(t *testing.T) {
	t.Parallel()
	for path, item := range document(t).Paths.Map() {
		for method, operation := range item.Operations() {
			if operation.OperationID == "" || operation.Summary == "" || len(operation.Tags) != 1 {
				t.Errorf("%s %s lacks an id, a summary or its tag", method, path)
			}
			want := []string{"default"}
			if strings.HasPrefix(path, "/v1/") {
				want = append(want, "400", "401", "503")
			}
			if operation.RequestBody != nil {
				want = append(want, "413", "415", "504")
			}
			for _, status := range want {
				if operation.Responses.Value(status) == nil {
					t.Errorf("%s %s does not document %s", method, path, status)
				}
			}
		}
	}
}
