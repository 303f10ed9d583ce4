package dynamodb

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/aws/smithy-go"
)

// throttledFor is how long the table counts as throttled after a rejection. DynamoDB grants capacity per second.
const throttledFor = time.Second

// throttlingMonitor remembers when DynamoDB last throttled a request. It is safe for concurrent use.
type throttlingMonitor struct{ last atomic.Pointer[time.Time] }

// observe takes the result of one attempt.
func (m *throttlingMonitor) observe(err error) {
	if isThrottlingError(err) {
		m.last.Store(new(time.Now()))
	}
}

// IsThrottled implements storelog.Store.
func (s *Store) IsThrottled() bool {
	last := s.throttling.last.Load()
	return last != nil && time.Since(*last) < throttledFor
}

func isThrottlingError(err error) bool {
	api, isAPIError := errors.AsType[smithy.APIError](err)
	if !isAPIError {
		return false
	}
	switch api.ErrorCode() {
	case "ProvisionedThroughputExceededException", "ThrottlingException", "Throttling", "RequestLimitExceeded",
		"LimitExceededException":
		return true
	}
	return false
}
