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

// keyPrefix begins the keys of all items of the log.
const keyPrefix = "log#"

// atOnce is how many items of one Get are asked for at the same time.
const atOnce = 16

type item = map[string]types.AttributeValue

// Store is a storelog.Store in DynamoDB.
type Store struct {
	config     Config
	client     *dynamodb.Client
	idle       func() // closes connections that nobody uses
	clock      clock
	health     health
	stop       context.CancelFunc
	background sync.WaitGroup
	closing    sync.Once
}

var _ storelog.Store = (*Store)(nil)

// Open makes a Store. It asks the table once, and succeeds when DynamoDB is away or the table is missing: Ready then
// says so until it is there.
func Open(ctx context.Context, c Config) (*Store, error) {
	if err := c.Validate(); err != nil {
		return nil, fmt.Errorf("open DynamoDB: %w", err)
	}
	s := &Store{config: c.withDefaults()}
	var err error
	if s.client, s.idle, err = s.config.client(ctx, &s.clock); err != nil {
		return nil, fmt.Errorf("open DynamoDB: %w", err)
	}
	s.checkHealth(ctx)
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	s.stop = stop
	s.background.Go(func() { s.watchHealth(life) })
	return s, nil
}

// Close gives the connections up. Calls under way may fail.
func (s *Store) Close() error {
	s.closing.Do(func() {
		s.stop()
		s.background.Wait()
		s.idle()
	})
	return nil
}

func keyOf(name string) item { return item{keyAttribute: text(keyPrefix + name)} }

func text(s string) types.AttributeValue { return &types.AttributeValueMemberS{Value: s} }

func newVersion() string {
	var raw [16]byte
	_, _ = rand.Read(raw[:]) // never fails
	return base64.RawURLEncoding.EncodeToString(raw[:])
}

// Get implements storelog.Store. DynamoDB does not tell its clock, so the time is this machine's while that is right
// (MaxSkew).
func (s *Store) Get(ctx context.Context, names ...string) ([]storelog.Record, time.Time, error) {
	if err := s.usable(ctx); err != nil {
		return nil, time.Time{}, err
	}
	records, errs := make([]storelog.Record, len(names)), make([]error, len(names))
	slots := make(chan struct{}, atOnce)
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
	return records, time.Now(), s.usable(ctx)
}

func (s *Store) getOne(ctx context.Context, name string) (storelog.Record, error) {
	r := storelog.Record{Name: name}
	err := s.read(ctx, func(ctx context.Context) error {
		got, err := s.client.GetItem(
			ctx,
			&dynamodb.GetItemInput{TableName: &s.config.Table, Key: keyOf(name), ConsistentRead: aws.Bool(true)},
		)
		if err != nil || len(got.Item) == 0 {
			return err
		}
		r, err = record(got.Item)
		return err
	})
	return r, err
}

func record(from item) (storelog.Record, error) {
	key, hasKey := from[keyAttribute].(*types.AttributeValueMemberS)
	version, hasVersion := from[versionAttribute].(*types.AttributeValueMemberS)
	data, hasData := from[dataAttribute].(*types.AttributeValueMemberB)
	if !hasKey || !hasVersion || !hasData {
		return storelog.Record{}, session.Errorf(
			session.CodeInternal,
			"DynamoDB holds something else where a record should be",
		)
	}
	return storelog.Record{Name: strings.TrimPrefix(key.Value, keyPrefix), Version: version.Value, Value: data.Value}, nil
}

// Put implements storelog.Store.
func (s *Store) Put(ctx context.Context, name string, value []byte, was string) (string, error) {
	if len(value) > storelog.MaxValueBytes {
		return "", session.Errorf(
			session.CodeTooLarge,
			"a record has %d bytes, at most %d can be kept",
			len(value),
			storelog.MaxValueBytes,
		)
	}
	version := newVersion()
	put := &dynamodb.PutItemInput{TableName: &s.config.Table, Item: keyOf(name)}
	put.Item[versionAttribute], put.Item[dataAttribute] = text(version), &types.AttributeValueMemberB{Value: value}
	if was == "" {
		put.ConditionExpression = aws.String("attribute_not_exists(" + keyAttribute + ")")
	} else {
		put.ConditionExpression, put.ExpressionAttributeNames, put.ExpressionAttributeValues = underVersion(was)
	}
	err := s.write(ctx, func(ctx context.Context) error {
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

func underVersion(was string) (condition *string, names map[string]string, values item) {
	return aws.String("#version = :was"), map[string]string{"#version": versionAttribute}, item{":was": text(was)}
}

// Delete implements storelog.Store.
func (s *Store) Delete(ctx context.Context, name, was string) error {
	del := &dynamodb.DeleteItemInput{TableName: &s.config.Table, Key: keyOf(name)}
	del.ConditionExpression, del.ExpressionAttributeNames, del.ExpressionAttributeValues = underVersion(was)
	return s.write(ctx, func(ctx context.Context) error {
		_, err := s.client.DeleteItem(ctx, del)
		return err
	}, func(context.Context) (bool, error) { return false, errors.New("who has deleted it cannot be told") })
}

// Scan implements storelog.Store. It reads limit items of the table, whatever they are: a page may have fewer records.
func (s *Store) Scan(ctx context.Context, after string, limit int) (page []storelog.Record, next string, err error) {
	if err := s.usable(ctx); err != nil {
		return nil, "", err
	}
	in := &dynamodb.ScanInput{
		TableName: &s.config.Table, ConsistentRead: aws.Bool(true),
		Limit:                     aws.Int32(int32(limit)), //nolint:gosec // the log's own
		FilterExpression:          aws.String("begins_with(" + keyAttribute + ", :prefix)"),
		ExpressionAttributeValues: item{":prefix": text(keyPrefix)},
	}
	if after != "" {
		in.ExclusiveStartKey = item{keyAttribute: text(after)}
	}
	err = s.read(ctx, func(ctx context.Context) error {
		got, err := s.client.Scan(ctx, in)
		if err != nil {
			return err
		}
		page, next = nil, ""
		for _, it := range got.Items {
			r, err := record(it)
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

// usable says why nothing should be sent: ctx has ended, or this machine's clock is wrong.
func (s *Store) usable(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return (&attempt.Fault{Code: session.CodeUnavailable, Message: "the request has ended", Cause: err}).Refusal()
	}
	if off := s.clock.skew(); off != 0 {
		return (&attempt.Fault{Code: session.CodeUnavailable,
			Message: fmt.Sprintf("this node's clock is %v off DynamoDB's: set it right (NTP)",
				off.Round(time.Second))}).Refusal()
	}
	return nil
}
