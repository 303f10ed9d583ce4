package e2e_test

import (
	"net/http"
	"net/url"
)

// Request builders, following api/openapi.yaml.

type fields map[string]any

func logIn(user, password string) request {
	return request{method: http.MethodPost, path: "/v1/sessions", body: fields{"user": user, "password": password}}
}

// trustedLogin logs a user in with a service's key, without a password.
func trustedLogin(service, user string, more fields) request {
	body := fields{"user": user}
	for name, value := range more {
		body[name] = value
	}
	return request{method: http.MethodPost, path: "/v1/sessions", key: service, body: body}
}

// allowService replaces the policies under which the service "app" may act, in addition to "default".
func allowService(admin string, policies ...string) request {
	body := fields{"policies": append([]string{"default"}, policies...)}
	return request{method: http.MethodPatch, path: "/v1/users/app", key: admin, body: body}
}

// check validates a key and touches its session.
func check(key string) request {
	return request{method: http.MethodGet, path: "/v1/session", key: key}
}

// peek validates a key without touching its session.
func peek(key string) request {
	return request{method: http.MethodGet, path: "/v1/session?touch=false", key: key}
}

func touch(key string) request {
	return request{method: http.MethodPost, path: "/v1/session/touch", key: key}
}

func logOut(key string) request {
	return request{method: http.MethodDelete, path: "/v1/session", key: key}
}

func remove(path, key string) request {
	return request{method: http.MethodDelete, path: path, key: key}
}

// patch updates a session's attributes with the service's key, if their version is etag.
func patch(service, key, etag string, attributes fields) request {
	r := request{method: http.MethodPatch, path: "/v1/session/attributes", key: service, subject: key, body: attributes}
	if etag != "" {
		r.headers = map[string]string{"If-Match": etag}
	}
	return r
}

func sessionsOf(admin, user, cursor string) request {
	path := "/v1/users/" + url.PathEscape(user) + "/sessions?limit=1000"
	if cursor != "" {
		path += "&cursor=" + url.QueryEscape(cursor)
	}
	return request{method: http.MethodGet, path: path, key: admin}
}

func clusterStatus(admin string) request {
	return request{method: http.MethodGet, path: "/v1/cluster", key: admin}
}

func newUser(admin, name, password, role string) request {
	return request{
		method: http.MethodPost,
		path:   "/v1/users",
		key:    admin,
		body:   fields{"user": name, "password": password, "roles": []string{role}},
	}
}

// presentedBy turns a request with a user's key into one in which a service or admin presents that key. This works for
// keys that are not valid at the REST API themselves.
func presentedBy(service string, r request) request {
	r.headers, r.key = map[string]string{"Hydrastore-Session": r.key}, service
	return r
}

func ready() request { return request{method: http.MethodGet, path: "/readyz"} }

// sessionPrefix followed by letters, digits and hyphens matches a built-in session pattern.
const sessionPrefix = "sess:0123456789abcdef-"

// annsSession is a session of a recognised user, so its logout leaves a tombstone.
func annsSession(cart string) string {
	return `{"cookie":{},"passport":{"user":"ann"},"cart":"` + cart + `"}`
}
