queues:
  orders:
    attempts: 3
