package dynamodb

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
)

const tablePollInterval = 500 * time.Millisecond // while the table is being created

// CreateTable creates the table and waits until it is active. An existing table is only checked. logf receives progress
// messages.
func CreateTable(ctx context.Context, c Config, logf func(format string, args ...any)) error {
	if err := c.Validate(); err != nil {
		return fmt.Errorf("create table: %w", err)
	}
	c = withDefaults(c)
	client, closeIdle, err := newClient(ctx, c, &clockSkewMonitor{})
	if err != nil {
		return fmt.Errorf("create table: %w", err)
	}
	defer closeIdle()
	if err := createTable(ctx, client, c.Table, logf); err != nil {
		return fmt.Errorf("create table %s: %w", c.Table, err)
	}
	return nil
}

func createTable(ctx context.Context, client *dynamodb.Client, table string, logf func(string, ...any)) error {
	_, err := client.CreateTable(ctx, &dynamodb.CreateTableInput{
		TableName: &table,
		AttributeDefinitions: []types.AttributeDefinition{
			{AttributeName: aws.String(keyAttribute), AttributeType: types.ScalarAttributeTypeS},
		},
		KeySchema:   []types.KeySchemaElement{{AttributeName: aws.String(keyAttribute), KeyType: types.KeyTypeHash}},
		BillingMode: types.BillingModePayPerRequest,
	})
	var exists *types.ResourceInUseException
	switch {
	case errors.As(err, &exists):
		logf("the table %s is there", table)
	case err != nil:
		return err
	default:
		logf("the table %s is being created", table)
	}
	for begin := time.Now(); ; {
		got, err := client.DescribeTable(ctx, &dynamodb.DescribeTableInput{TableName: &table})
		var notYet *types.ResourceNotFoundException
		switch {
		case errors.As(err, &notYet): // DescribeTable is eventually consistent
		case err != nil:
			return err
		case got.Table.TableStatus == types.TableStatusActive || got.Table.TableStatus == types.TableStatusUpdating:
			logf("the table %s serves", table)
			return checkKeySchema(got.Table)
		default:
			logf("the table %s is %s, for %v", table, got.Table.TableStatus, time.Since(begin).Round(tablePollInterval))
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait until it is active: %w", context.Cause(ctx))
		case <-time.After(tablePollInterval):
		}
	}
}

func checkKeySchema(t *types.TableDescription) error {
	if len(t.KeySchema) == 1 && aws.ToString(t.KeySchema[0].AttributeName) == keyAttribute {
		for _, a := range t.AttributeDefinitions {
			if aws.ToString(a.AttributeName) == keyAttribute && a.AttributeType == types.ScalarAttributeTypeS {
				return nil
			}
		}
	}
	return fmt.Errorf(
		"it has another key: the only one must be a partition key named %s of type string; give storage.table another name",
		keyAttribute,
	)
}
