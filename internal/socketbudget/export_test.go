package socketbudget

// SetMachineBytes replaces the kernel's total of all TCP connections. It must precede Run.
func (b *Budget) SetMachineBytes(read func() int64) {
	b.upperBound = func() (int64, bool) { return read(), true }
}
