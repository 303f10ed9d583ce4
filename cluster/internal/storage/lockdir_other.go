//go:build !unix

package storage

func lockDir(string) (unlock func(), err error) { return func() {}, nil }
