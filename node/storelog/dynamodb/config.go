package dynamodb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/smithy-go/logging"

	"github.com/hydrastore/hydrastore/node/storelog/dynamodb/dynamoconfig"
)

// Permissions are the IAM actions that the node needs on the table. CreateTable also needs TablePermissions.
const (
	Permissions      = "dynamodb:GetItem dynamodb:PutItem dynamodb:DeleteItem dynamodb:Scan"
	TablePermissions = "dynamodb:CreateTable dynamodb:DescribeTable"
)

// Config identifies the table.
type Config = dynamoconfig.Config

func withDefaults(c Config) Config {
	c.Timeout = cmp.Or(c.Timeout, time.Second)
	c.MaxConnections = cmp.Or(c.MaxConnections, 64)
	c.HealthInterval = cmp.Or(c.HealthInterval, 5*time.Second)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

// newClient returns a client that connects lazily. It never retries; attempt.go decides what is safe to retry. Call
// closeIdle when done.
func newClient(
	ctx context.Context, c Config, clock *clockSkewMonitor,
) (client *dynamodb.Client, closeIdle func(), err error) {
	options := []func(*awsconfig.LoadOptions) error{
		// The SDK applies its own settings (AWS_CA_BUNDLE) to this client.
		awsconfig.WithHTTPClient(awshttp.NewBuildableClient().WithTransportOptions(func(t *http.Transport) {
			t.MaxConnsPerHost = c.MaxConnections
			t.MaxIdleConnsPerHost = c.MaxConnections
			t.MaxIdleConns = c.MaxConnections
		})),
		awsconfig.WithLogger(sdkLogger{c.Logger}),
		awsconfig.WithRetryer(func() aws.Retryer { return aws.NopRetryer{} }),
	}
	if c.Region != "" {
		options = append(options, awsconfig.WithRegion(c.Region))
	}
	if c.Profile != "" {
		options = append(options, awsconfig.WithSharedConfigProfile(c.Profile))
	}
	if c.AccessKey != "" {
		options = append(
			options,
			awsconfig.WithCredentialsProvider(credentials.NewStaticCredentialsProvider(c.AccessKey, c.SecretKey, "")),
		)
	}
	loaded, err := awsconfig.LoadDefaultConfig(ctx, options...)
	if err != nil {
		return nil, nil, fmt.Errorf("read AWS settings: %w", err)
	}
	if loaded.Region == "" {
		return nil, nil, errors.New("read AWS settings: the region is not set: set storage.aws_region_name, or AWS_REGION")
	}
	transport := http.DefaultTransport.(*http.Transport).Clone() //nolint:forcetypeassert // says net/http
	if built, ok := loaded.HTTPClient.(*awshttp.BuildableClient); ok {
		transport = built.GetTransport()
	}
	watched := clockSkewHTTPClient{clock: clock, client: &http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	return dynamodb.NewFromConfig(loaded, func(o *dynamodb.Options) {
		o.HTTPClient = watched
		if c.Endpoint != "" {
			o.BaseEndpoint = aws.String(c.Endpoint)
		}
	}), transport.CloseIdleConnections, nil
}

// clockSkewHTTPClient passes the Date header of every response to the clockSkewMonitor.
type clockSkewHTTPClient struct {
	client *http.Client
	clock  *clockSkewMonitor
}

// Do implements the SDK's HTTP client.
func (c clockSkewHTTPClient) Do(r *http.Request) (*http.Response, error) {
	sent := time.Now()
	response, err := c.client.Do(r)
	if err == nil {
		c.clock.observe(sent, time.Now(), response.Header.Get("Date"))
	}
	return response, err
}

// sdkLogger logs the SDK's messages at level debug; the store logs what operators need itself.
type sdkLogger struct{ to *slog.Logger }

// Logf implements the SDK's logger.
func (l sdkLogger) Logf(_ logging.Classification, format string, v ...any) {
	if l.to.Enabled(context.Background(), slog.LevelDebug) {
		l.to.Debug("DynamoDB client: " + fmt.Sprintf(format, v...))
	}
}
