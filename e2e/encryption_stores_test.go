//go:build integration

package e2e_test

import (
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/node/storelog/dynamodb/dynamodbtest"
	"github.com/hydrastore/hydrastore/node/storelog/redis"
	"github.com/hydrastore/hydrastore/node/storelog/redis/redistest"
)

func TestEncryption_PlantedSecretsAreNotInRedis(t *testing.T) {
	t.Parallel()
	address := redistest.StartReference(t)
	host, port, _ := strings.Cut(address, ":")
	x := newTheft(t, func(_ int, settings fields) {
		stateless(settings, fields{"type": "redis", "host": host, "port": port, "prefix": "theft:"})
	})
	store, err := redis.Open(t.Context(), redis.Config{Address: address, Prefix: "theft:", Timeout: waitTimeout})
	x.check(err)
	t.Cleanup(func() { _ = store.Close() })
	x.store = store
	x.wantNoSecretsFound()
}

func TestEncryption_PlantedSecretsAreNotInDynamoDB(t *testing.T) {
	t.Parallel()
	c := dynamodbtest.Start(t).Table(t)
	x := newTheft(t, func(_ int, settings fields) {
		stateless(settings, fields{
			"type": "dynamodb", "table": c.Table, "aws_region_name": c.Region, "aws_access_key": c.AccessKey,
			"aws_secret_key": c.SecretKey, "endpoint": c.Endpoint,
		})
	})
	store := dynamodbtest.Open(t, c)
	t.Cleanup(func() { _ = store.Close() })
	x.store = store
	x.wantNoSecretsFound()
}
