//go:build !linux

package testutil

func memoryDir() string { return "" }
