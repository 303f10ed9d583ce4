package cli

import (
	"fmt"
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"
)

type versionInfo struct {
	Version  string `json:"version"`
	Commit   string `json:"commit,omitempty"`
	Go       string `json:"go"`
	Platform string `json:"platform"`
}

func (p *Program) versionCommand() *cobra.Command {
	var out outputFlag
	c := &cobra.Command{
		Use: "version", Short: "Print the version", Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			v := p.version()
			return out.print(p.Stdout, v, func() *table {
				t := &table{}
				t.addRow("version", v.Version)
				if v.Commit != "" {
					t.addRow("commit", v.Commit)
				}
				t.addRow("built with", v.Go)
				t.addRow("for", v.Platform)
				return t
			})
		},
	}
	out.register(c)
	return c
}

// version returns the version, falling back to the build info for values that were not set at link time.
func (p *Program) version() versionInfo {
	v := versionInfo{
		Version:  p.Version,
		Commit:   p.Commit,
		Go:       runtime.Version(),
		Platform: fmt.Sprintf("%s/%s", runtime.GOOS, runtime.GOARCH),
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return v
	}
	if v.Version == "" {
		v.Version = info.Main.Version
	}
	dirty := ""
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			v.Commit = s.Value
		case "vcs.modified":
			if s.Value == "true" {
				dirty = "+changes"
			}
		}
	}
	if v.Commit != "" {
		v.Commit += dirty
	}
	if v.Version == "" {
		v.Version = "unknown"
	}
	return v
}
