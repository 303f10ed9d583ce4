package testutil

// AsAnotherProcess returns the FreeAddress of a simulated process, and a function that releases its ports.
func AsAnotherProcess() (address func() (string, error), release func(), err error) {
	d, err := claimPortBlock()
	if err != nil {
		return nil, nil, err
	}
	return d.address, func() { d.claim.Close() }, nil
}
