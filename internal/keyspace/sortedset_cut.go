package keyspace

// removeSpan removes a range of ranks that is not empty. Cutting it out of z.ranks takes O(log n), but its members are
// scattered over z.scores. removeSpan takes the cheapest of three ways to update that dict.
func (z sortedSet) removeSpan(m Meter, s indexSpan) (_ sortedSet, err error) {
	if err := m.Charge(min(Work(s.len()), cutEdits) * editCost(z.Len(), 1)); err != nil {
		return z, err
	}
	rest := sortedSet{ranks: z.ranks.removeSpan(s)}
	removal := Work(s.len())*(readCost+z.scores.findCost("")) + editCost(z.Len(), s.len())
	rebuild := Work(rest.Len())*readCost + newDictCost(rest.Len(), 0)
	filtering := Work(z.Len()) * filterCost
	switch {
	case min(removal, rebuild) > filtering && min(removal, rebuild) > filtering+z.tieCost(s):
		rest.scores, err = z.filterScores(m, s)
	case removal < rebuild:
		rest.scores, err = z.removeScores(m, s)
	default:
		rest.scores, err = rest.rebuildScores(m)
	}
	return rest, err
}

// removeScores looks up each removed member.
func (z sortedSet) removeScores(m Meter, s indexSpan) (dict[float64], error) {
	if err := m.Charge(Work(s.len()) * readCost); err != nil {
		return z.scores, err
	}
	names := make([]string, s.len())
	for i, member := range z.ranks.slice(s) {
		names[i] = member.name
	}
	scores, _, err := z.scores.removeAll(m, names)
	return scores, err
}

// rebuildScores derives the dict from z.ranks.
func (z sortedSet) rebuildScores(m Meter) (dict[float64], error) {
	if err := m.Charge(Work(z.Len()) * readCost); err != nil {
		return z.scores, err
	}
	members := z.ranks.slice(indexSpan{0, z.Len()})
	if err := m.Charge(newDictCost(len(members), totalNameBytes(members))); err != nil {
		return z.scores, err
	}
	return dict[float64]{}.appendUnique(scoreEntries(members))
}

// filterScores passes over the whole dict once. The scores tell which members lie in the range, so it reads a name only
// where an end of the range separates members with equal scores.
func (z sortedSet) filterScores(m Meter, s indexSpan) (dict[float64], error) {
	if err := m.Charge(z.tieCost(s)); err != nil {
		return z.scores, err
	}
	first, last := z.ranks.at(s.start), z.ranks.at(s.end-1)
	splitsFirst, splitsLast := z.tiesAt(s.start) > 0, z.tiesAt(s.end) > 0
	return z.scores.filter(m, func(e dictEntry[float64]) bool {
		switch {
		case splitsFirst && e.value == first.score && e.name < first.name:
			return true
		case splitsLast && e.value == last.score && e.name > last.name:
			return true
		}
		return e.value < first.score || e.value > last.score
	})
}

// tieCost returns the cost of the names that filterScores reads.
func (z sortedSet) tieCost(s indexSpan) Work {
	work := Work(z.tiesAt(s.start)) * (levelCost + compareCost(len(z.ranks.at(s.start).name)))
	work += Work(z.tiesAt(s.end)) * (levelCost + compareCost(len(z.ranks.at(s.end-1).name)))
	return work
}

// tiesAt returns how many members have the score that occurs on both sides of a cut before rank; 0 if there is none.
func (z sortedSet) tiesAt(rank int) int {
	if rank == 0 || rank == z.Len() {
		return 0
	}
	score := z.ranks.at(rank).score
	if z.ranks.at(rank-1).score != score {
		return 0
	}
	start := z.ranks.search(func(m scoredMember) bool { return m.score >= score })
	return z.ranks.search(func(m scoredMember) bool { return m.score > score }) - start
}
