# Extends the configuration of the guide with FIFO resources, policies, and ARNs that were written for AWS.
# The provider waits after each change of a queue, so no queue here depends on another resource that waits.

data "aws_caller_identity" "current" {}

output "caller" {
  value = data.aws_caller_identity.current.arn
}

locals {
  sqs = "arn:aws:sqs:ap-south-1:123456789012"
  sns = "arn:aws:sns:ap-south-1:123456789012"
}

resource "aws_sqs_queue" "ledger" {
  region                      = "ap-south-1"
  name                        = "shop-ledger.fifo"
  fifo_queue                  = true
  content_based_deduplication = true
  deduplication_scope         = "messageGroup"
  fifo_throughput_limit       = "perMessageGroupId"
  kms_master_key_id           = "alias/aws/sqs"
  redrive_policy              = jsonencode({ deadLetterTargetArn = "${local.sqs}:shop-dead.fifo", maxReceiveCount = 4 })
  redrive_allow_policy        = jsonencode({ redrivePermission = "byQueue", sourceQueueArns = ["${local.sqs}:shop-other.fifo"] })
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { Service = "sns.amazonaws.com" }
      Action    = "sqs:SendMessage"
      Resource  = "${local.sqs}:shop-ledger.fifo"
      Condition = { ArnEquals = { "aws:SourceArn" = "${local.sns}:shop-payments.fifo" } }
    }]
  })
}

resource "aws_sns_topic" "payments" {
  region                      = "ap-south-1"
  name                        = "shop-payments.fifo"
  display_name                = "Payments"
  fifo_topic                  = true
  fifo_throughput_scope       = "MessageGroup"
  content_based_deduplication = true
  tags                        = { team = "payments" }
}

resource "aws_sns_topic_policy" "payments" {
  region = "ap-south-1"
  arn    = "${local.sns}:${aws_sns_topic.payments.name}"
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { AWS = data.aws_caller_identity.current.arn }
      Action    = "sns:Publish"
      Resource  = "${local.sns}:shop-payments.fifo"
    }]
  })
}

resource "aws_sns_topic_subscription" "ledger" {
  region         = "ap-south-1"
  topic_arn      = "${local.sns}:${aws_sns_topic.payments.name}"
  protocol       = "sqs"
  endpoint       = "${local.sqs}:${aws_sqs_queue.ledger.name}"
  filter_policy  = jsonencode({ total = [{ numeric = [">", 0] }] })
  redrive_policy = jsonencode({ deadLetterTargetArn = "${local.sqs}:shop-dead.fifo" })
}
