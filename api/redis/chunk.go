package redis

import (
	"math/bits"
	"sync"
)

const (
	// largeChunk is the size of reads while a client sends more than resp.BufferSize at once.
	largeChunk     = 1 << largeChunkBits
	largeChunkBits = 16
	// smallChunk is the size of reads while a client is blocked, and normally sends nothing.
	smallChunk = 512
	// chunkOverhead is the size of a list.Element and a chunk.
	chunkOverhead = 96
)

// chunkPools has the unused chunks, by the binary logarithm of their capacity. Without them, the input of large
// commands would double their garbage, also that of the rejected ones.
var chunkPools = newChunkPools()

func newChunkPools() []sync.Pool {
	pools := make([]sync.Pool, largeChunkBits+1)
	for class := range pools {
		pools[class].New = func() any { return &chunk{buffer: make([]byte, 1<<class)} }
	}
	return pools
}

// chunk is input that is received, but not parsed yet.
type chunk struct {
	buffer []byte // its length is a power of two
	unread []byte // a part of buffer
}

func chunkClass(length int) int { return bits.Len(uint(length - 1)) }

// newChunk copies data, which has 1 to largeChunk bytes.
func newChunk(data []byte) *chunk {
	c := chunkPools[chunkClass(len(data))].Get().(*chunk)
	c.unread = c.buffer[:len(data)]
	copy(c.unread, data)
	return c
}

// chunkBytes returns the memory that a chunk takes for data of a length.
func chunkBytes(length int) int { return 1<<chunkClass(length) + chunkOverhead }

func (c *chunk) sizeBytes() int { return chunkBytes(len(c.buffer)) }

// read moves input to p.
func (c *chunk) read(p []byte) int {
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n
}

// recycle ends the use of c.
func (c *chunk) recycle() { chunkPools[chunkClass(len(c.buffer))].Put(c) }
