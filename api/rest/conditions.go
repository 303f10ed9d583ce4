package rest

import (
	"strconv"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

// parseIfMatch returns the version that an update is conditional on, or nil for any version.
func parseIfMatch(header *string) (*uint64, error) {
	if header == nil || *header == "*" {
		return nil, nil
	}
	text := *header
	if len(text) < 2 || text[0] != '"' || text[len(text)-1] != '"' {
		return nil, errInvalidIfMatch()
	}
	version, err := strconv.ParseUint(text[1:len(text)-1], 10, 64)
	if err != nil {
		return nil, errInvalidIfMatch()
	}
	return &version, nil
}

func errInvalidIfMatch() error {
	return session.Invalid("If-Match", `must be one ETag from a response, like "4711" with the quotes, or *`)
}

// parseIdempotencyKey validates the Idempotency-Key header. It returns "" if the header is absent.
func parseIdempotencyKey(header *string) (string, error) {
	if header == nil {
		return "", nil
	}
	key := *header
	if key == "" || len(key) > session.MaxIdempotencyKeyBytes {
		return "", session.Invalid("Idempotency-Key", "must have 1 to %d characters", session.MaxIdempotencyKeyBytes)
	}
	for i := range len(key) {
		if key[i] < ' ' || key[i] > '~' {
			return "", session.Invalid("Idempotency-Key", "must be printable ASCII")
		}
	}
	return key, nil
}

// readJSONAndIfMatch is readJSON for a change with an If-Match header. version is nil if the change is unconditional.
func readJSONAndIfMatch[M any](
	h *Handler, c echo.Context, call contract.Call, ifMatch *string,
) (model M, version *uint64, err error) {
	if model, err = readJSON[M](h, c, call); err == nil {
		version, err = parseIfMatch(ifMatch)
	}
	return model, version, err
}
