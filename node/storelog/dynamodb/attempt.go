package dynamodb

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/dynamodb/types"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/hydrastore/hydrastore/node/storelog"
	"github.com/hydrastore/hydrastore/node/storelog/internal/attempt"
	"github.com/hydrastore/hydrastore/session"
)

const (
	maxAttempts    = 6
	initialBackoff = 25 * time.Millisecond // maximum delay before the second attempt; doubles with each retry
)

// retryPolicy returns the retry policy: exponential backoff with full jitter, so that throttled callers do not retry
// together.
func retryPolicy() attempt.RetryPolicy {
	return attempt.RetryPolicy{
		Store:   "DynamoDB",
		Max:     maxAttempts,
		Backoff: func(n int) time.Duration { return rand.N(initialBackoff << (n - 1)) },
	}
}

// writeWithRetry sends a conditional write with retries. If the condition fails after a lost response, done checks
// whether an earlier attempt succeeded.
func (s *Store) writeWithRetry(
	ctx context.Context,
	try func(context.Context) error,
	done func(context.Context) (bool, error),
) error {
	if err := s.checkContextAndClockSkew(ctx); err != nil {
		return err
	}
	return retryPolicy().Write(ctx, func() error {
		sent, err := s.sendOnce(ctx, try)
		var failed *types.ConditionalCheckFailedException
		switch {
		case err == nil:
			return nil
		case errors.As(err, &failed):
			return storelog.ErrChanged
		}
		return classifyError(err, sent)
	}, func() (bool, error) { return done(ctx) })
}

// readWithRetry sends a read with retries.
func (s *Store) readWithRetry(ctx context.Context, request func(context.Context) error) error {
	return retryPolicy().Read(ctx, func() error {
		sent, err := s.sendOnce(ctx, request)
		if err == nil {
			return nil
		}
		return classifyError(err, sent)
	})
}

// sendOnce makes one request and reports whether any of it was sent.
func (s *Store) sendOnce(ctx context.Context, request func(context.Context) error) (sent bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.config.Timeout)
	defer cancel()
	var wrote atomic.Bool // the transport may still be writing after the request is canceled
	ctx = httptrace.WithClientTrace(
		ctx,
		&httptrace.ClientTrace{WroteHeaderField: func(string, []string) { wrote.Store(true) }},
	)
	err = request(ctx)
	s.throttling.observe(err)
	return wrote.Load(), err
}

// classifyError converts the error of a DynamoDB request to an attempt.StoreError.
func classifyError(err error, sent bool) *attempt.StoreError {
	if coded, ok := errors.AsType[*session.Error](err); ok {
		return &attempt.StoreError{Code: coded.Code, Message: coded.Message, Cause: coded.Err}
	}
	if api, ok := errors.AsType[smithy.APIError](err); ok {
		var response *smithyhttp.ResponseError
		return classifyAPIError(api, errors.As(err, &response) && response.HTTPStatusCode() < http.StatusInternalServerError)
	}
	f := &attempt.StoreError{
		Code:      session.CodeUnavailable,
		Message:   "DynamoDB cannot be reached",
		NotDone:   !sent,
		Retryable: true,
		Cause:     err,
	}
	if errors.Is(err, context.Canceled) {
		f.Message, f.Retryable = "DynamoDB did not respond in time", false
	}
	return f
}

// classifyAPIError classifies an error response. clientError means that its HTTP status is below 500.
func classifyAPIError(api smithy.APIError, clientError bool) *attempt.StoreError {
	f := &attempt.StoreError{Code: session.CodeUnavailable, NotDone: true, Cause: api}
	if isThrottlingError(api) {
		f.Code = session.CodeOverloaded
		f.Message = "DynamoDB throttles this table: it needs more capacity"
		f.Retryable = true
		return f
	}
	switch api.ErrorCode() {
	case "ResourceNotFoundException":
		f.Message = "the DynamoDB table does not exist or is being created: create it with hydrastore backend create-table"
	case "AccessDeniedException",
		"UnrecognizedClientException",
		"InvalidSignatureException",
		"ExpiredTokenException",
		"MissingAuthenticationTokenException",
		"IncompleteSignatureException",
		"KMSAccessDeniedException":
		f.Message = "DynamoDB rejects this node (" + api.ErrorCode() + "): check its credentials and permissions"
	case "ItemCollectionSizeLimitExceededException":
		f.Code, f.Message = session.CodeTooLarge, "the record is too large for DynamoDB"
	case "ValidationException":
		f.Code, f.Message = session.CodeInternal, "DynamoDB rejects the request: is the table's only key a partition key "+
			"named "+keyAttribute+" of type string?"
	case "InternalServerError", "ServiceUnavailable", "InternalFailure", "TransactionInProgressException":
		f.Message = "DynamoDB is temporarily unavailable"
		f.NotDone = false
		f.Retryable = true
	default:
		f.Code = session.CodeInternal
		f.Message = "DynamoDB returned an unexpected error"
		f.NotDone = clientError
	}
	return f
}
