package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"
)

// options are the command line.
type options struct {
	peers    []string
	works    []work
	clients  []int
	time     time.Duration
	turn     time.Duration
	bulk     int // sessions; 0 = the table
	fast     bool
	curves   string // file; "" = none
	store    string
	settings []string
	json     bool
}

func parse(args []string, messages io.Writer) (options, error) {
	var o options
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.SetOutput(messages)
	peers := flags.String("peers", "", "what to measure, the base of ratios first (default hydrastore,etcd,redis,echo)")
	against := flags.String("against", "", "compare with this earlier commit of Hydrastore")
	work := flags.String("work", "create,check,extend,local,mixed", "kinds of work")
	clients := flags.String("clients", "1,64,256", "requests at once")
	output := flags.String("o", "text", "text or json")
	flags.DurationVar(&o.time, "time", 4*time.Minute, "how long to measure; longer makes ratios more exact")
	flags.DurationVar(&o.turn, "turn", 250*time.Millisecond, "length of each peer's turn")
	flags.IntVar(&o.bulk, "bulk", 0, "in place of the table: memory of this many sessions, checks while all end")
	flags.BoolVar(&o.fast, "fast", false, "with -bulk: add the sessions by a restore, not by log-ins")
	flags.StringVar(&o.curves, "curves", "", "in place of the table: draw how cost grows into this SVG file; "+
		"-bulk is the most sessions")
	flags.StringVar(&o.store, "store", "raft", "storage.type of Hydrastore: raft, local, redis and others")
	flags.Func("set", "a further setting of Hydrastore, such as node.log_store=wal; may be repeated", o.set)
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	err := o.choose(*peers, *against, *work, *clients, *output)
	if err != nil {
		fmt.Fprintln(messages, "bench:", err)
	}
	return o, err
}

// set turns a setting into the flag that hydrastore has for it.
func (o *options) set(setting string) error {
	name, value, ok := strings.Cut(setting, "=")
	if !ok {
		return errors.New("write NAME=VALUE")
	}
	name = strings.NewReplacer(".", "-", "_", "-").Replace(strings.ToLower(name))
	o.settings = append(o.settings, "--"+name+"="+value)
	return nil
}

// choose reads the lists.
func (o *options) choose(peers, against, works, clients, output string) (err error) {
	if o.works, err = worksNamed(strings.Split(works, ",")); err != nil {
		return err
	}
	switch {
	case peers != "":
		o.peers = strings.Split(peers, ",")
	case against != "":
		o.peers = []string{"hydrastore"}
	case !slices.ContainsFunc(o.works, func(w work) bool { return w.pipeline == 0 }):
		o.peers = []string{"redis-single", "hydrastore"}
	default:
		o.peers = []string{"hydrastore", "etcd", "redis", "echo"}
	}
	if against != "" {
		o.peers = append([]string{"hydrastore@" + against}, o.peers...)
	}
	for _, text := range strings.Split(clients, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			return fmt.Errorf("-clients: %q is no number of clients", text)
		}
		o.clients = append(o.clients, n)
	}
	if output != "text" && output != "json" {
		return fmt.Errorf("-o: use text or json, this is %q", output)
	}
	o.json = output == "json"
	return nil
}
