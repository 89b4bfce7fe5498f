queues:
  payments:
    attempts: 3
    retry: { initial: 1s }
    history: 1d
  invoices:
    attempts: 3
    history: 1d
  reports:
    schedules:
      sales: { cron: "0 6 * * *", timeZone: Europe/Paris }
  customs:
    attempts: 3
    history: 1d

topics:
  orders:
    subscriptions:
      payments:
      customs:
        filter: { country: [CH, GB, US] }
