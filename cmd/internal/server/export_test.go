package server

// BudgetedSockets returns the number of connections that count towards the budget for socket buffers.
func (s *Server) BudgetedSockets() int { return s.sockets.Enforce() }
