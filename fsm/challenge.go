package fsm

// ChallengeSecret returns the sealed secret of the hour that begins at hourMS. The caller must not modify it.
func (m *Machine) ChallengeSecret(hourMS int64) ([]byte, bool) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return stateOf(m).challenges.Secret(hourMS)
}
