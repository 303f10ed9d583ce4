package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
)

// routerDirEnv is set in the copy of this program that runs in its own network namespace. It names the testbed's
// directory.
const routerDirEnv = "BENCH_ROUTER_DIR"

// rerunAsRouter runs this program again, as root of new user and network namespaces. It can then create hosts and cut
// their links without privileges, and without changing the real network.
func (t *testbed) rerunAsRouter(ctx context.Context) error {
	self := exec.CommandContext(ctx, "/proc/self/exe", os.Args[1:]...)
	self.Env = append(os.Environ(), routerDirEnv+"="+t.dir)
	self.Stdout = os.Stdout
	self.Stderr = os.Stderr
	self.Cancel = func() error { return self.Process.Signal(syscall.SIGTERM) } // it stops its servers
	self.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
	}
	if err := self.Run(); err != nil {
		return fmt.Errorf("run in a user and network namespace: %w", err)
	}
	return nil
}

// host is a network namespace with one link to this process's namespace, which routes between all hosts.
type host struct {
	ip, link, dir string
	holder        *server // keeps the namespace alive
}

// addHost creates the host 10.0.number.2, which exists until the target stops. It works only after rerunAsRouter.
func (t *testbed) addHost(ctx context.Context, p *target, number int) (h host, err error) {
	h = host{ip: fmt.Sprintf("10.0.%d.2", number), link: fmt.Sprint("host", number)}
	h.dir = filepath.Join(t.dir, h.link)
	setup := `ip link set lo up; ip link add name eth0 type veth peer name $1 netns $PPID
		ip address add $2/24 dev eth0; ip link set eth0 up; ip route add default via $3; exec sleep infinity`
	gateway := fmt.Sprintf("10.0.%d.1", number)
	h.holder, err = startServer(ctx, h.dir, nil, "unshare", "--net", "sh", "-ec", setup, "sh", h.link, h.ip, gateway)
	if err != nil {
		return h, err
	}
	p.servers = append(p.servers, h.holder)
	return h, await(ctx, p.servers, func(ctx context.Context) error {
		return run(ctx, h.dir, "sh", "-ec",
			`ip link set $1 up; ip address add $2/24 dev $1; echo 1 >/proc/sys/net/ipv4/ip_forward`, "sh", h.link, gateway)
	})
}

// start runs a server of the target on the host, in the host's subdirectory of that name.
func (h host) start(ctx context.Context, p *target, name string, command ...string) error {
	enter := []string{"--net", "--target", strconv.Itoa(h.holder.command.Process.Pid)}
	s, err := startServer(ctx, filepath.Join(h.dir, name), nil, "nsenter", append(enter, command...)...)
	if err == nil {
		p.servers = append(p.servers, s)
	}
	return err
}

// setIsolated makes the router drop, or forward again, all packets between h and its peers. This process still reaches
// every host.
func (h host) setIsolated(ctx context.Context, peers []host, isolated bool) error {
	verb := "delete"
	if isolated {
		verb = "add"
	}
	for _, peer := range peers {
		for _, pair := range [][2]string{{h.ip, peer.ip}, {peer.ip, h.ip}} {
			if err := run(ctx, h.dir, "ip", "rule", verb, "from", pair[0], "to", pair[1], "blackhole"); err != nil {
				return err
			}
		}
	}
	return nil
}
