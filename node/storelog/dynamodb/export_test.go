package dynamodb

import "context"

// CheckHealth runs a health check now.
func (s *Store) CheckHealth(ctx context.Context) { s.checkHealth(ctx) }
