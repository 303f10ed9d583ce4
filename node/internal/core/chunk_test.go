package core_test

import (
	"strings"
	"testing"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/node/internal/core"
	"github.com/hydrastore/hydrastore/session"
)

func TestSubmit_ValidatesLargeCommandBeforeItsFirstChunk(t *testing.T) {
	t.Parallel()
	c := core.New(core.Config{CommandBytes: 1000}, fsm.New(fsm.Options{}), nil) // without a log, a chunk would panic
	_, _, err := c.Submit(t.Context(), &fsmpb.Command{Kind: &fsmpb.Command_DeleteUser{
		DeleteUser: &fsmpb.DeleteUser{Name: strings.Repeat("\xff", 2000)},
	}})
	if session.CodeOf(err) != session.CodeInvalid {
		t.Errorf("got %v, want %s", err, session.CodeInvalid)
	}
}
