// Package dynamoconfig holds the settings of the DynamoDB backend, for packages that need them without the AWS SDK.
package dynamoconfig

import (
	"log/slog"
	"net/url"
	"regexp"
	"time"

	"github.com/hydrastore/hydrastore/session"
)

// Config identifies the table. Unset fields come from the standard AWS sources: the environment (AWS_REGION,
// AWS_PROFILE, …), the shared files, and the instance or container role.
type Config struct {
	Table   string
	Region  string // "" = from the environment or the profile
	Profile string // profile in the AWS shared configuration files; "" = the default
	// AccessKey and SecretKey must be set together. SecretKey is a secret.
	AccessKey, SecretKey string
	// Endpoint is the URL of a DynamoDB-compatible server; "" = the region's endpoint.
	Endpoint string

	// Timeout bounds one request. Default: 1s.
	Timeout time.Duration
	// MaxConnections bounds the open connections. Default: 64.
	MaxConnections int
	// HealthInterval is the time between health checks. Default: 5s.
	HealthInterval time.Duration
	// Logger receives messages for operators; nil = none.
	Logger *slog.Logger
}

var tableName = regexp.MustCompile(`^[A-Za-z0-9_.-]{3,255}$`)

// Validate checks the settings without connecting. It returns a *session.Error with the name of the setting as its
// field.
func (c Config) Validate() error {
	switch {
	case !tableName.MatchString(c.Table):
		return session.Invalid("table", "a table's name has 3 to 255 letters, digits, '_', '.' and '-'")
	case (c.AccessKey == "") != (c.SecretKey == ""):
		return session.Invalid("aws_access_key", "an access key and its secret key go together")
	case c.AccessKey != "" && c.Profile != "":
		return session.Invalid("profile_name", "a profile or an access key, not both")
	}
	if c.Endpoint == "" {
		return nil
	}
	u, err := url.Parse(c.Endpoint)
	if err != nil || u.Host == "" || (u.Scheme != "https" && u.Scheme != "http") {
		return session.Invalid("endpoint", "a URL is needed here, such as https://dynamodb.example:8000")
	}
	if u.User != nil {
		return session.Invalid("endpoint", "the URL must not contain a user name or password")
	}
	return nil
}
