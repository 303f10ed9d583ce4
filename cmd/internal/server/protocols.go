package server

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/hydrastore/hydrastore/api/backchannel"
	"github.com/hydrastore/hydrastore/api/compat/faircom"
	"github.com/hydrastore/hydrastore/api/compat/livejournal"
	"github.com/hydrastore/hydrastore/api/compat/netx"
	"github.com/hydrastore/hydrastore/api/console"
	"github.com/hydrastore/hydrastore/api/pages"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/cmd/internal/config"
)

// enabledProtocols returns the enabled protocols other than REST.
func (s *Server) enabledProtocols(o Options) ([]protocol.Protocol, error) {
	var on []protocol.Protocol
	p := o.Config.Protocols
	if p.FairCom {
		c := faircom.DefaultConfig()
		c.Defaults = p.FairComDefaults
		c.Host = s.fairComHostInfo(o)
		c.Version = o.Version
		on = append(on, faircom.New(c, s.node))
	}
	if p.LiveJournal {
		c := livejournal.DefaultConfig()
		c.MaxUserName = p.LiveJournalMaxUserName
		if err := c.Validate(); err != nil {
			return nil, err
		}
		on = append(on, livejournal.New(c, s.node))
	}
	if p.NetX {
		on = append(on, netx.New(p.NetXPath, s.node))
	}
	if len(o.Config.OIDC.Issuers) > 0 {
		on = append(on, backchannel.New(s.providers, s.node))
	}
	if o.Config.API.ServesLoginPages() {
		o.Config.API.Pages.Providers = s.providers.Clients()
		handler, err := pages.New(o.Config.API.Pages, s.node)
		if err != nil {
			return nil, fmt.Errorf("read the pages (api.pages.dir): %w", err)
		}
		on = append(on, handler)
	}
	if o.Config.API.Console {
		handler, err := console.New(s.node, s.providers.Clients()...)
		if err != nil {
			return nil, fmt.Errorf("create the console: %w", err)
		}
		on = append(on, handler)
	}
	return on, nil
}

// disabledPaths returns api.Config.DisabledPaths for the features that enabledProtocols omits.
func disabledPaths(c config.Config) map[string]string {
	paths, p := map[string]string{}, c.Protocols
	require := func(enabled bool, setting string, roots ...string) {
		for _, root := range roots {
			if !enabled {
				paths[strings.TrimSuffix(root, "/")] = "this feature is disabled on this node: set " + setting
			}
		}
	}
	if c.API.AdminListen != "" {
		paths[protocol.ConsolePath] = "this node serves the console only at api.admin_listen"
	}
	pagesRoot := cmp.Or(c.API.Pages.Prefix, pages.DefaultPrefix)
	require(c.API.Console, "api.console", protocol.ConsolePath)
	require(c.API.Pages.Prefix != "", "api.pages.prefix", pagesRoot)
	require(c.API.CookieName != "", "api.cookie.name", pagesRoot)
	require(len(c.OIDC.Issuers) > 0, "oidc.issuers", backchannel.Path)
	require(p.FairCom, "protocols.faircom", faircom.DefaultPath)
	require(p.LiveJournal, "protocols.livejournal", livejournal.FlatPath, livejournal.OldFlatPath, livejournal.XMLRPCPath)
	require(p.NetX, "protocols.netx", p.NetXPath)
	return paths
}

// fairComHostInfo describes the node to FairCom clients. It reveals nothing that cluster members do not already see.
func (s *Server) fairComHostInfo(o Options) faircom.HostInfo {
	c := o.Config.Cluster
	h := faircom.HostInfo{Name: c.Name, UUID: deriveUUIDFromID(s.node.NodeID()), ServerNamePort: c.ClusterName}
	host, _, _ := net.SplitHostPort(c.APIAddress)
	if _, err := netip.ParseAddr(host); err == nil {
		h.Addresses = []string{host}
	}
	return h
}

// deriveUUIDFromID derives a version 8 UUID from an ID, because FairCom clients may parse the field.
func deriveUUIDFromID(id string) string {
	b := sha256.Sum256([]byte(id))
	b[6], b[8] = b[6]&0x0f|0x80, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16])
}
