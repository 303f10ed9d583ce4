package cli_test

import (
	"strings"
	"testing"
)

func TestHelp_ConnectionFlagsFollowTheCommandsOwn(t *testing.T) {
	t.Parallel()
	help := newTerminal(t).must("session revoke --help")
	own, connection, _ := strings.Cut(help, "\nConnection flags")
	for _, flag := range []string{"--all", "--of-user", "--output"} {
		if !strings.Contains(own, flag) || strings.Contains(connection, flag) {
			t.Errorf("%s is not among the command's flags alone:\n%s", flag, help)
		}
	}
	for _, flag := range []string{"--address", "--socket", "--password-file", "--timeout"} {
		if strings.Contains(own, flag) || !strings.Contains(connection, flag) {
			t.Errorf("%s is not among the connection flags alone:\n%s", flag, help)
		}
	}
}

func TestHelp_ExplainsFlowTraqOptionsOnce(t *testing.T) {
	t.Parallel()
	x := newTerminal(t)
	topic, command := x.must("help connection"), x.must("whoami --help")
	for _, option := range []string{" -un ", " -up ", " -us "} {
		if !strings.Contains(topic, option) || strings.Contains(command, option) {
			t.Errorf("want%sin the topic alone:\n%s\n%s", option, topic, command)
		}
	}
	if !strings.Contains(command, "hydrastore help connection") {
		t.Errorf("the command's help does not name the topic:\n%s", command)
	}
}
