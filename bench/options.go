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

	"github.com/hydrastore/hydrastore/session"
)

// options are the command-line flags.
type options struct {
	peers    []string
	works    []workload
	clients  []int
	time     time.Duration
	turn     time.Duration
	bulk     int // session count; 0 = print the table
	fast     bool
	curves   string // file; "" = none
	store    string
	settings []string
	json     bool
	logouts  bool

	pageViews bool
	sizing    bool
	capacity  bool
	full      bool
	cgroup    string
	views     viewOptions

	underPressure bool
	pressure      pressureOptions
}

func parse(args []string, messages io.Writer) (options, error) {
	var o options
	flags := flag.NewFlagSet("bench", flag.ContinueOnError)
	flags.SetOutput(messages)
	peers := flags.String("peers", "", "targets to measure, the baseline first (default hydrastore,etcd,redis,echo)")
	against := flags.String("against", "", "compare with this earlier commit of Hydrastore")
	work := flags.String("work", "create,check,extend,local,mixed", "workloads")
	clients := flags.String("clients", "1,64,256", "concurrent requests")
	output := flags.String("o", "text", "text or json")
	flags.DurationVar(&o.time, "time", 4*time.Minute, "total duration; longer runs give more precise ratios")
	flags.DurationVar(&o.turn, "turn", 250*time.Millisecond, "length of each target's turn")
	flags.IntVar(&o.bulk, "bulk", 0,
		"instead of the table: measure the memory of this many sessions, and checks while they all expire")
	flags.BoolVar(&o.fast, "fast", false, "with -bulk: add the sessions by a restore, not by logins")
	flags.StringVar(&o.curves, "curves", "",
		"instead of the table: plot cost curves to this SVG file; -bulk is the maximum session count")
	flags.BoolVar(&o.logouts, "logouts", false,
		"instead of the table: count the logouts that a failover undoes, beside Redis with Sentinel")
	flags.StringVar(&o.store, "store", "raft", "Hydrastore's storage backend, such as raft, local or redis")
	flags.Func("set", "additional Hydrastore setting, such as node.log_store=wal; repeatable", o.set)
	frameworks := o.defineViewFlags(flags)
	cases := o.definePressureFlags(flags)
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	err := errors.Join(
		o.parseLists(*peers, *against, *work, *clients, *output), o.parseViewFlags(*frameworks), o.parsePressureFlags(*cases),
	)
	if err != nil {
		fmt.Fprintln(messages, "bench:", err)
	}
	return o, err
}

// defineViewFlags defines the flags of -page-views, and returns the value of -frameworks.
func (o *options) defineViewFlags(flags *flag.FlagSet) *string {
	v := &o.views
	flags.BoolVar(&o.pageViews, "page-views", false, "instead of the table: measure page views with open-loop arrivals")
	flags.BoolVar(&o.sizing, "sizing", false, "instead of the table: measure the memory, disk and restart of one node")
	flags.BoolVar(&o.capacity, "capacity", false, "instead of the table: fill 1 GiB with sessions, beside Redis")
	flags.BoolVar(&o.full, "full", false, "instead of the table: operate a cluster of 1 GiB nodes whose quota is full")
	flags.StringVar(&o.cgroup, "cgroup", "",
		"with -capacity or -full: limit each server to 1 GiB, in a new control group below this directory")
	flags.IntVar(&v.sessions, "sessions", 300_000, "with -page-views or -sizing: number of sessions")
	flags.IntVar(&v.rate, "rate", 2000, "with -page-views: views per second")
	flags.DurationVar(&v.duration, "duration", 5*time.Second, "with -page-views: length of each run")
	flags.DurationVar(&v.thinkTime, "think-time", session.MaxTouchWindow+time.Second,
		"with -page-views: minimum idle time of a session before a view")
	flags.BoolVar(&v.tls, "tls", false, "with -page-views: encrypt all connections")
	flags.DurationVar(&v.rtt, "rtt", 0, "with -page-views: round-trip time between three zones")
	var names []string
	for _, f := range frameworks() {
		names = append(names, f.name)
	}
	return flags.String("frameworks", strings.Join(names, ","), "with -page-views, -sizing or -capacity: frameworks")
}

// parseViewFlags parses -frameworks and validates the other flags of -page-views.
func (o *options) parseViewFlags(names string) error {
	v := &o.views
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(frameworks(), func(f framework) bool { return f.name == name })
		if i < 0 {
			return fmt.Errorf("unknown framework %q", name)
		}
		v.frameworks = append(v.frameworks, frameworks()[i])
	}
	switch {
	case !o.pageViews && (v.tls || v.rtt != 0):
		return errors.New("-tls and -rtt require -page-views")
	case (o.pageViews || o.sizing) && o.store != "raft":
		return errors.New("-page-views and -sizing require -store raft")
	case o.sizing && (o.pageViews || v.sessions < 1):
		return errors.New("-sizing excludes -page-views, and needs at least one session")
	case o.capacity && (o.pageViews || o.sizing || o.logouts || o.underPressure || o.store != "raft"):
		return errors.New("-capacity excludes -page-views, -sizing, -logouts, -pressure and -store")
	case o.full && (o.capacity || o.pageViews || o.sizing || o.logouts || o.underPressure || o.store != "raft"):
		return errors.New("-full excludes -capacity, -page-views, -sizing, -logouts, -pressure and -store")
	case o.cgroup != "" && !o.capacity && !o.full:
		return errors.New("-cgroup requires -capacity or -full")
	case o.logouts && (o.pageViews || o.sizing || o.store != "raft"):
		return errors.New("-logouts excludes -page-views, -sizing and -store")
	case v.rtt < 0 || v.thinkTime < 0:
		return errors.New("-rtt and -think-time must not be negative")
	case o.pageViews && (v.rate < 1 || v.viewsPerRun() < 1 || v.viewsPerRun() > v.sessions):
		return errors.New("-rate times -duration must be between 1 and -sessions")
	}
	return nil
}

// definePressureFlags defines the flags of -pressure, and returns the value of -cases.
func (o *options) definePressureFlags(flags *flag.FlagSet) *string {
	flags.BoolVar(&o.underPressure, "pressure", false,
		"instead of the table: overload the servers as one caller, and measure what the others notice")
	flags.DurationVar(&o.pressure.period, "period", defaultPressurePeriod, "with -pressure: a third of each case")
	flags.IntVar(&o.pressure.bystanderRate, "bystander-rate", defaultBystanderRate,
		"with -pressure: views per second of the second application, and of the site")
	flags.BoolVar(&o.pressure.separate, "separate", false,
		"with -pressure: give the bystanders their own servers, to measure the machine's part of their latency")
	flags.Float64Var(&o.pressure.load, "load", 0,
		"with -pressure: offer this multiple of the capacity in the cases that measure one (default: 2.5 or 10)")
	var names []string
	for _, c := range pressureCases() {
		names = append(names, c.name)
	}
	return flags.String("cases", strings.Join(names, ","), "with -pressure: cases")
}

// parsePressureFlags parses -cases and validates the other flags of -pressure.
func (o *options) parsePressureFlags(names string) error {
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(pressureCases(), func(c pressureCase) bool { return c.name == name })
		if i < 0 {
			return fmt.Errorf("unknown case %q", name)
		}
		o.pressure.cases = append(o.pressure.cases, pressureCases()[i])
	}
	otherMode := o.pageViews || o.sizing || o.logouts
	if o.underPressure && (otherMode || o.store != "raft") {
		return errors.New("-pressure excludes -page-views, -sizing, -logouts and -store")
	}
	if o.pressure.separate && !o.underPressure {
		return errors.New("-separate requires -pressure")
	}
	if o.pressure.load != 0 && (o.pressure.load < 0 || !o.underPressure) {
		return errors.New("-load requires -pressure, and must be positive")
	}
	if o.pressure.bystanderRate < 1 {
		return errors.New("-bystander-rate must be positive")
	}
	return nil
}

// set converts a setting to the corresponding hydrastore flag.
func (o *options) set(setting string) error {
	name, value, ok := strings.Cut(setting, "=")
	if !ok {
		return errors.New("write NAME=VALUE")
	}
	name = strings.NewReplacer(".", "-", "_", "-").Replace(strings.ToLower(name))
	o.settings = append(o.settings, "--"+name+"="+value)
	return nil
}

// parseLists parses the list flags and the output format.
func (o *options) parseLists(peers, against, works, clients, output string) (err error) {
	if o.works, err = workloadsNamed(strings.Split(works, ",")); err != nil {
		return err
	}
	switch {
	case peers != "":
		o.peers = strings.Split(peers, ",")
	case against != "" || o.pageViews || o.underPressure:
		o.peers = []string{"hydrastore"}
	case !slices.ContainsFunc(o.works, func(w workload) bool { return w.pipeline == 0 }):
		o.peers = []string{"redis-single", "hydrastore"}
	default:
		o.peers = []string{"hydrastore", "etcd", "redis", "echo"}
	}
	if against != "" {
		o.peers = append([]string{"hydrastore@" + against}, o.peers...)
	}
	if (o.pageViews || o.underPressure) && peers == "" {
		o.peers = append([]string{"redis"}, o.peers...)
	}
	for _, text := range strings.Split(clients, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			return fmt.Errorf("-clients: %q is not a positive number", text)
		}
		o.clients = append(o.clients, n)
	}
	if output != "text" && output != "json" {
		return fmt.Errorf("-o: use text or json, got %q", output)
	}
	o.json = output == "json"
	return nil
}
