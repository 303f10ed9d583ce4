package authn

import (
	"context"
	"runtime"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/fairqueue"
	"github.com/hydrastore/hydrastore/node/secondfactor"
)

// newQRCodeSlots has a slot for every two processors. A node has one such pool for logins, and one for the account
// page. A QR code with a long host name takes about 50 ms.
func newQRCodeSlots() *fairqueue.Semaphore {
	return fairqueue.NewSemaphore(runtime.GOMAXPROCS(0)/2, "enrollments of second factors")
}

// addTOTPSecret adds the secret of t to p, as text and as a QR code. Users take turns. Errors: CodeOverloaded.
func (sf *SecondFactors) addTOTPSecret(
	ctx context.Context, p *contract.SecondFactorPrompt, t *factorToken, host string,
) error {
	release, err := sf.qrCodeSlots.Acquire(ctx, t.User)
	if err != nil {
		sf.core.CountShed(fsm.KeyOwner{Name: t.User})
		return err
	}
	defer release()
	p.TOTPSecret, p.TOTPImage, err = secondfactor.DescribeTOTPSecret(host, t.User, t.TOTPSecret)
	if err != nil {
		return contract.ErrInternal("prompt for a second factor", err)
	}
	return nil
}
