package cli

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/hydrastore/hydrastore/client"
	"github.com/hydrastore/hydrastore/cmd/internal/bench"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/internal/load"
	"github.com/hydrastore/hydrastore/session"
)

func (p *Program) benchCommand() *cobra.Command {
	f := &connectionFlags{program: p}
	var o bench.Options
	consistency := "linearizable"
	var quiet bool
	c := &cobra.Command{
		Use: "bench create|check|check-extend|mixed", Short: "Benchmark a cluster",
		Long: `Sends --clients concurrent requests, spread evenly over the nodes in --address, and reports throughput and latency.

  create         trusted logins by a service, without password hashing
  check          session checks; those within the touch window write nothing
  check-extend   session checks under a policy that writes every touch
  mixed          93 % checks, 4 % logins, 3 % logouts

Requires the admin role. The command creates the policies bench and bench-every-use for its sessions and deletes them
afterwards.`,
		Args:      cobra.MatchAll(cobra.ExactArgs(1), cobra.OnlyValidArgs),
		ValidArgs: []string{"create", "check", "check-extend", "mixed"},
		RunE: func(c *cobra.Command, args []string) error {
			o.Workload = args[0]
			if consistency == "local" {
				o.Consistency = contract.Local
			}
			if err := o.Validate(); err != nil {
				return usageErrorf("%v", err)
			}
			if !quiet {
				o.Progress = func(progress bench.Progress) { showProgress(p.Stderr, progress) }
			}
			return f.runBench(c.Context(), o)
		},
	}
	f.register(c)
	c.Flags().IntVar(&o.Clients, "clients", 64, "number of concurrent requests across all nodes")
	c.Flags().DurationVar(&o.Duration, "duration", 10*time.Second, "duration of the measurement")
	c.Flags().IntVar(&o.Sessions, "sessions", 1000, "number of sessions to check")
	c.Flags().Var(newEnumFlag(&consistency, "linearizable", "local"), "consistency",
		"read consistency of checks: linearizable or local")
	c.Flags().BoolVarP(&quiet, "quiet", "q", false, "do not print progress on standard error")
	return c
}

func (f *connectionFlags) runBench(ctx context.Context, o bench.Options) error {
	return f.withAuthenticatedClient(ctx, func(ctx context.Context, r *clusterClient) error {
		nodes, err := f.newBenchClients(r, o.Clients)
		if err != nil {
			return err
		}
		report, err := bench.Run(ctx, nodes, benchAdmin{r}, o)
		if len(report.Operations) > 0 {
			if err := r.print(report, func() *table { return benchReportTable(report) }); err != nil {
				return err
			}
		}
		switch {
		case err != nil:
			return err
		case ctx.Err() != nil:
			return ctx.Err()
		case report.FailedRequests() > 0:
			fmt.Fprintf(f.program.Stderr, "hydrastore: %s failed\n", pluralize(int(report.FailedRequests()), "request"))
			return errAlreadyReported
		}
		return nil
	})
}

// newBenchClients creates one client per address, so that load is spread evenly and failover cannot hide errors.
func (f *connectionFlags) newBenchClients(r *clusterClient, clientCount int) ([]load.Store, error) {
	if f.socket != "" {
		return nil, usageErrorf("bench measures the public API: use --address, not --socket")
	}
	trust, err := loadTLSConfig(r.caFile)
	if err != nil {
		return nil, err
	}
	var nodes []load.Store
	for _, address := range r.addresses {
		c, err := client.New(client.Config{
			Addresses: []string{address}, Key: r.key, TLS: trust, Timeout: f.timeout, Rounds: 1, Connections: clientCount,
			NoIdempotencyKeys: true, UserAgent: "hydrastore-bench",
		})
		if err != nil {
			return nil, usageErrorf("%v", err)
		}
		nodes = append(nodes, load.NodeStore{Client: c})
	}
	return nodes, nil
}

// benchAdmin sets up and cleans up a benchmark run.
type benchAdmin struct{ *clusterClient }

func (a benchAdmin) PutPolicy(ctx context.Context, name string, change session.PolicyChange) error {
	_, err := a.clusterClient.PutPolicy(ctx, name, change)
	return err
}

func (a benchAdmin) DeletePolicy(ctx context.Context, name string) error {
	_, err := a.clusterClient.DeletePolicy(ctx, name)
	return err
}

func (a benchAdmin) RevokePolicySessions(ctx context.Context, policy string) (int, error) {
	revoked, err := a.RevokeSessions(ctx, session.Filter{Policy: policy})
	return revoked.Count, err
}

func showProgress(w io.Writer, p bench.Progress) {
	if p.Preparing {
		fmt.Fprintf(w, "%4.0fs  preparing: %d of %d sessions\n", p.Elapsed.Seconds(), p.Done, p.Of)
		return
	}
	fmt.Fprintf(w, "%4.0fs  %8.0f/s  %d done", p.Elapsed.Seconds(), p.Rate, p.Done)
	if p.Errors > 0 {
		fmt.Fprintf(w, ", %d failed", p.Errors)
	}
	fmt.Fprintln(w)
}

func benchReportTable(r bench.Report) *table {
	t := &table{header: []string{"operation", "count", "rate/s", "mean ms", "p50", "p90", "p99", "p99.9", "max", "errors"}}
	milliseconds := func(v float64) string { return strconv.FormatFloat(v, 'f', 2, 64) }
	for _, o := range r.Operations {
		l := o.Latency
		t.addRow(
			o.Name,
			strconv.FormatUint(o.Count, 10),
			strconv.FormatFloat(o.Rate, 'f', 0, 64),
			milliseconds(l.Mean),
			milliseconds(l.P50),
			milliseconds(l.P90),
			milliseconds(l.P99),
			milliseconds(l.P999),
			milliseconds(l.Max),
			formatErrorCounts(o.Errors),
		)
	}
	t.footer = fmt.Sprintf(
		"%s, %s reads, %s on %s, %.1f s",
		r.Workload,
		r.Consistency,
		pluralize(r.Clients, "client"),
		pluralize(r.Nodes, "node"),
		r.Seconds,
	)
	return t
}

func formatErrorCounts(errors map[session.Code]uint64) string {
	text := ""
	for _, code := range slices.Sorted(maps.Keys(errors)) {
		if text != "" {
			text += " "
		}
		text += fmt.Sprintf("%s:%d", code, errors[code])
	}
	return text
}
