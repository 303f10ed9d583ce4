package dynamodb

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb"
	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"

	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/internal/attempt"
	"github.com/hydrastore/hydrastore/session"
)

// Attributes of an item.
const (
	keyAttribute     = "username"
	versionAttribute = "version"
	dataAttribute    = "data"
)

// keyPrefix starts the keys of all items of the log.
const keyPrefix = "log#"

// maxConcurrentGets bounds the concurrent requests of one Get.
const maxConcurrentGets = 16

type item = map[string]types.AttributeValue

// Store is a storelog.Store in DynamoDB.
type Store struct {
	config     Config
	client     *dynamodb.Client
	closeIdle  func() // closes idle connections
	clock      clockSkewMonitor
	health     tableHealth
	throttling throttlingMonitor
	stop       context.CancelFunc
	background sync.WaitGroup
	closing    sync.Once
}

var _ storelog.Store = (*Store)(nil)

// Open returns a Store. It checks the table once and succeeds even if DynamoDB is down or the table is missing; Ready
// then fails until it is available.
func Open(ctx context.Context, c Config) (*Store, error) {
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("open DynamoDB: %w", err)
	}
	s := &Store{config: withDefaults(c)}
	var err error
	if s.client, s.closeIdle, err = newClient(ctx, s.config, &s.clock); err != nil {
		return nil, fmt.Errorf("open DynamoDB: %w", err)
	}
	s.checkHealth(ctx)
	background, stop := context.WithCancel(context.WithoutCancel(ctx))
	s.stop = stop
	s.background.Go(func() { s.watchHealth(background) })
	return s, nil
}

// Close closes the connections. Calls in flight may fail.
func (s *Store) Close() error {
	s.closing.Do(func() {
		s.stop()
		s.background.Wait()
		s.closeIdle()
	})
	return nil
}

func itemKey(name string) item { return item{keyAttribute: stringValue(keyPrefix + name)} }

func stringValue(s string) types.AttributeValue { return &types.AttributeValueMemberS{Value: s} }

func newVersion() string {
	var raw [16]byte
	_, _ = rand.Read(raw[:]) // never fails
	return base64.RawURLEncoding.EncodeToString(raw[:])
}

// Get implements storelog.Store. DynamoDB has no precise clock to read, so it returns the local time, provided that is
// within MaxSkew.
func (s *Store) Get(ctx context.Context, names ...string) ([]storelog.Record, time.Time, error) {
	if err := s.checkContextAndClockSkew(ctx); err != nil {
		return nil, time.Time{}, err
	}
	records, errs := make([]storelog.Record, len(names)), make([]error, len(names))
	slots := make(chan struct{}, maxConcurrentGets)
	var work sync.WaitGroup
	for i, name := range names {
		slots <- struct{}{}
		work.Go(func() {
			defer func() { <-slots }()
			records[i], errs[i] = s.getOne(ctx, name)
		})
	}
	work.Wait()
	for _, err := range errs {
		if err != nil {
			return nil, time.Time{}, err
		}
	}
	return records, time.Now(), s.checkContextAndClockSkew(ctx)
}

func (s *Store) getOne(ctx context.Context, name string) (storelog.Record, error) {
	r := storelog.Record{Name: name}
	err := s.readWithRetry(ctx, func(ctx context.Context) error {
		got, err := s.client.GetItem(
			ctx,
			&dynamodb.GetItemInput{TableName: &s.config.Table, Key: itemKey(name), ConsistentRead: aws.Bool(true)},
		)
		if err != nil || len(got.Item) == 0 {
			return err
		}
		r, err = recordFromItem(got.Item)
		return err
	})
	return r, err
}

func recordFromItem(from item) (storelog.Record, error) {
	key, hasKey := from[keyAttribute].(*types.AttributeValueMemberS)
	version, hasVersion := from[versionAttribute].(*types.AttributeValueMemberS)
	data, hasData := from[dataAttribute].(*types.AttributeValueMemberB)
	if !hasKey || !hasVersion || !hasData {
		return storelog.Record{}, session.Errorf(
			session.CodeInternal,
			"an item in DynamoDB is not a valid record",
		)
	}
	return storelog.Record{Name: strings.TrimPrefix(key.Value, keyPrefix), Version: version.Value, Value: data.Value}, nil
}

// FreeBytes implements storelog.Store. A table has no size limit.
func (s *Store) FreeBytes() int64 { return storelog.Unlimited }

// CapacityBytes implements storelog.Store.
func (s *Store) CapacityBytes() int64 { return storelog.Unlimited }

// Put implements storelog.Store. It ignores the options, because DynamoDB never loses an acknowledged write.
func (s *Store) Put(
	ctx context.Context, name string, value []byte, expectedVersion string, _ ...storelog.WriteOption,
) (string, error) {
	if len(value) > storelog.MaxValueBytes {
		return "", session.Errorf(
			session.CodeTooLarge,
			"a record has %d bytes, at most %d are allowed",
			len(value),
			storelog.MaxValueBytes,
		)
	}
	version := newVersion()
	put := &dynamodb.PutItemInput{TableName: &s.config.Table, Item: itemKey(name)}
	put.Item[versionAttribute], put.Item[dataAttribute] = stringValue(version), &types.AttributeValueMemberB{Value: value}
	if expectedVersion == "" {
		put.ConditionExpression = aws.String("attribute_not_exists(" + keyAttribute + ")")
	} else {
		put.ConditionExpression, put.ExpressionAttributeNames, put.ExpressionAttributeValues = versionCondition(
			expectedVersion)
	}
	err := s.writeWithRetry(ctx, func(ctx context.Context) error {
		_, err := s.client.PutItem(ctx, put)
		return err
	}, func(ctx context.Context) (bool, error) {
		r, err := s.getOne(ctx, name)
		return r.Version == version, err
	})
	if err != nil {
		return "", err
	}
	return version, nil
}

func versionCondition(expectedVersion string) (condition *string, names map[string]string, values item) {
	return aws.String("#version = :was"), map[string]string{
		"#version": versionAttribute,
	}, item{":was": stringValue(expectedVersion)}
}

// Delete implements storelog.Store. It ignores the options, as Put does.
func (s *Store) Delete(ctx context.Context, name, expectedVersion string, _ ...storelog.WriteOption) error {
	del := &dynamodb.DeleteItemInput{TableName: &s.config.Table, Key: itemKey(name)}
	del.ConditionExpression, del.ExpressionAttributeNames, del.ExpressionAttributeValues = versionCondition(
		expectedVersion)
	return s.writeWithRetry(ctx, func(ctx context.Context) error {
		_, err := s.client.DeleteItem(ctx, del)
		return err
	}, func(context.Context) (bool, error) { return false, errors.New("cannot tell which writer deleted it") })
}

// Scan implements storelog.Store. It reads limit items of any kind, so a page may have fewer records.
func (s *Store) Scan(ctx context.Context, after string, limit int) (page []storelog.Record, next string, err error) {
	if err := s.checkContextAndClockSkew(ctx); err != nil {
		return nil, "", err
	}
	in := &dynamodb.ScanInput{
		TableName: &s.config.Table, ConsistentRead: aws.Bool(true),
		Limit:                     aws.Int32(int32(limit)), //nolint:gosec // the log's own
		FilterExpression:          aws.String("begins_with(" + keyAttribute + ", :prefix)"),
		ExpressionAttributeValues: item{":prefix": stringValue(keyPrefix)},
	}
	if after != "" {
		in.ExclusiveStartKey = item{keyAttribute: stringValue(after)}
	}
	err = s.readWithRetry(ctx, func(ctx context.Context) error {
		got, err := s.client.Scan(ctx, in)
		if err != nil {
			return err
		}
		page, next = nil, ""
		for _, it := range got.Items {
			r, err := recordFromItem(it)
			if err != nil {
				return err
			}
			page = append(page, r)
		}
		if last, more := got.LastEvaluatedKey[keyAttribute].(*types.AttributeValueMemberS); more {
			next = last.Value
		}
		return nil
	})
	return page, next, err
}

// checkContextAndClockSkew returns an error if ctx is done or the local clock is skewed.
func (s *Store) checkContextAndClockSkew(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return (&attempt.StoreError{
			Code: session.CodeUnavailable, Message: "the request has ended", Cause: err,
		}).NotAppliedError()
	}
	if off := s.clock.skew(); off != 0 {
		return (&attempt.StoreError{Code: session.CodeUnavailable,
			Message: fmt.Sprintf("this node's clock differs from DynamoDB's by %v: synchronize it (NTP)",
				off.Round(time.Second))}).NotAppliedError()
	}
	return nil
}
