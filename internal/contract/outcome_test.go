package contract_test

import (
	"context"
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
)

func TestErrRequestPartlyApplied_DeniesNoChange(t *testing.T) {
	t.Parallel()
	for _, cause := range []error{
		contract.ErrNoQuorum(), contract.AsError("write", context.DeadlineExceeded), fairqueue.ErrOverloaded("writes"),
	} {
		got := contract.ErrRequestPartlyApplied(cause, 1, "some were ended").Error()
		if strings.Contains(got, "nothing") || strings.Contains(got, "not executed") {
			t.Errorf("got %q", got)
		}
	}
}
