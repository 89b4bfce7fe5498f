# The shop's queues. `kqueuey apply` and the tests both read this file.
queues:
  payments:
    attempts: 3
    retry: { initial: 1s }
    history: 1d
  invoices:
    attempts: 3
    history: 1d
  customs:
    attempts: 3
    history: 1d
  reports:
    schedules:
      sales: { cron: "0 6 * * *", timeZone: Europe/Paris }

topics:
  orders:
    subscriptions:
      payments:
      customs:
        filter: { country: [CH, GB, US] }
