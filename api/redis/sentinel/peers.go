package sentinel

import (
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
)

// probeInterval is the pause between two probes of a peer, and between two reads of the member list.
const probeInterval = 250 * time.Millisecond

// monitorMembers runs monitorPeer for each other member.
func (s *Server) monitorMembers() {
	var monitored sync.Map // of Sentinel addresses
	for s.sleep(probeInterval) {
		for _, address := range s.node.PeerSentinelAddresses() {
			if _, found := monitored.LoadOrStore(address, true); !found {
				s.running.Go(func() {
					defer monitored.Delete(address)
					s.monitorPeer(address)
				})
			}
		}
	}
}

// monitorPeer probes the Sentinel at address for as long as it is a member. It announces each loss of that peer,
// including its removal.
func (s *Server) monitorPeer(address string) {
	p := prober{address: address, masterName: s.config.MasterName, useTLS: s.tls != nil}
	defer p.disconnect()
	isMember := func() bool { return slices.Contains(s.node.PeerSentinelAddresses(), address) }
	for isMember() {
		if peerRedis, err := p.probe(s.ctx); err == nil {
			s.metrics.reachablePeers.Inc()
			for err == nil && s.sleep(probeInterval) && isMember() {
				_, err = p.probe(s.ctx)
			}
			s.metrics.reachablePeers.Dec()
			s.announceLostPeer(peerRedis, err)
		}
		if !s.sleep(probeInterval) {
			return
		}
	}
}

// announceLostPeer tells the subscribers to use this node instead of the lost peer's Redis port. It first waits until a
// quorum has confirmed this node: a node that is cut off also loses its peers, and must not attract their clients.
func (s *Server) announceLostPeer(lost endpoint, cause error) {
	for lostAt := time.Now(); ; {
		if !s.sleep(availabilityInterval) {
			return
		}
		sinceLoss := time.Since(lostAt)
		if age, _ := s.node.Staleness(); age < sinceLoss && s.checkAvailable() == nil {
			break
		}
	}
	name, lostAddress := s.config.MasterName, net.JoinHostPort(lost.host, lost.port)
	s.config.Logger.Info("lost a peer's Sentinel; announcing this node to Sentinel clients",
		slog.String("peer_redis", lostAddress), slog.Any("cause", cause))
	messages := []message{
		{"+switch-master", strings.Join([]string{name, lost.host, lost.port, s.self.host, s.self.port}, " ")},
		// node-redis 6.4 does not subscribe to +switch-master, but asks for the master again after +sdown.
		{"+sdown", strings.Join(
			[]string{"slave", lostAddress, lost.host, lost.port, "@", name, s.self.host, s.self.port}, " ")},
	}
	s.forEachConn(func(c *conn) { c.enqueue(messages) })
	s.metrics.switches.Inc()
}
