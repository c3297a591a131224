# What organizations let Terraform keep in order. Keys, region and addresses are in the environment; the state is in the store,
# and locked there.

terraform {
  required_providers {
    aws = { source = "hashicorp/aws" }
  }
  backend "s3" {
    bucket         = "state"
    key            = "some/where.tfstate"
    use_lockfile   = true
    use_path_style = true
  }
}

provider "aws" {
  s3_use_path_style       = true
  skip_metadata_api_check = true
  default_tags {
    tags = { made_by = "terraform" }
  }
}

# Changed by the test, and with it whatever can be changed without being made anew.
variable "word" {
  default = "one"
}

locals {
  reading = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Sid = var.word, Effect = "Allow", Action = "s3:Get*", Resource = "*" }]
  })
}

resource "aws_s3_bucket" "data" {
  bucket        = "tf-data"
  force_destroy = true
  tags          = { word = var.word }
}

resource "aws_s3_bucket" "logs" {
  bucket        = "tf-logs"
  force_destroy = true
}

resource "aws_s3_bucket" "locked" {
  bucket              = "tf-locked"
  object_lock_enabled = true
  force_destroy       = true
}

resource "aws_s3_bucket_versioning" "data" {
  bucket = aws_s3_bucket.data.id
  versioning_configuration {
    status = "Enabled"
  }
}

resource "aws_s3_bucket_object_lock_configuration" "locked" {
  bucket = aws_s3_bucket.locked.id
  rule {
    default_retention {
      mode = "GOVERNANCE"
      days = length(var.word)
    }
  }
}

resource "aws_s3_bucket_ownership_controls" "logs" {
  bucket = aws_s3_bucket.logs.id
  rule {
    object_ownership = "BucketOwnerPreferred"
  }
}

resource "aws_s3_bucket_acl" "logs" {
  depends_on = [aws_s3_bucket_ownership_controls.logs]
  bucket     = aws_s3_bucket.logs.id
  acl        = "log-delivery-write"
}

resource "aws_s3_bucket_logging" "data" {
  depends_on    = [aws_s3_bucket_acl.logs]
  bucket        = aws_s3_bucket.data.id
  target_bucket = aws_s3_bucket.logs.id
  target_prefix = "${var.word}/"
}

resource "aws_s3_bucket_public_access_block" "data" {
  bucket             = aws_s3_bucket.data.id
  block_public_acls  = true
  ignore_public_acls = true
}

resource "aws_s3_bucket_cors_configuration" "data" {
  bucket = aws_s3_bucket.data.id
  cors_rule {
    allowed_headers = ["*"]
    allowed_methods = ["PUT", "POST"]
    allowed_origins = ["https://${var.word}.example"]
    expose_headers  = ["ETag"]
    max_age_seconds = 3000
  }
}

resource "aws_s3_bucket_website_configuration" "data" {
  bucket = aws_s3_bucket.data.id
  index_document {
    suffix = "index.html"
  }
  error_document {
    key = "${var.word}.html"
  }
  routing_rule {
    condition {
      key_prefix_equals = "docs/"
    }
    redirect {
      replace_key_prefix_with = "documents/"
    }
  }
}

resource "aws_s3_bucket_server_side_encryption_configuration" "data" {
  bucket = aws_s3_bucket.data.id
  rule {
    bucket_key_enabled = true
    apply_server_side_encryption_by_default {
      sse_algorithm = "AES256"
    }
  }
}

resource "aws_s3_bucket_lifecycle_configuration" "data" {
  depends_on = [aws_s3_bucket_versioning.data]
  bucket     = aws_s3_bucket.data.id
  rule {
    id     = "of many words"
    status = "Enabled"
    filter {
      and {
        prefix                   = "tmp/"
        tags                     = { word = "any" }
        object_size_greater_than = 500
      }
    }
    expiration {
      days = 90
    }
    noncurrent_version_expiration {
      noncurrent_days           = 30
      newer_noncurrent_versions = 3
    }
  }
  rule {
    id     = "of none"
    status = "Enabled"
    filter {}
    abort_incomplete_multipart_upload {
      days_after_initiation = 7
    }
  }
}

resource "aws_s3_bucket_policy" "data" {
  depends_on = [aws_s3_bucket_public_access_block.data]
  bucket     = aws_s3_bucket.data.id
  policy     = data.aws_iam_policy_document.people.json
}

data "aws_iam_policy_document" "people" {
  statement {
    sid       = var.word
    actions   = ["s3:GetObject", "s3:ListBucket"]
    resources = [aws_s3_bucket.data.arn, "${aws_s3_bucket.data.arn}/*"]
    principals {
      type        = "AWS"
      identifiers = [aws_iam_user.person.arn, aws_iam_role.reader.arn]
    }
    condition {
      test     = "Bool"
      variable = "aws:SecureTransport"
      values   = ["true"]
    }
  }
}

resource "aws_s3_bucket_inventory" "data" {
  bucket                   = aws_s3_bucket.data.id
  name                     = "all"
  included_object_versions = "All"
  schedule {
    frequency = "Daily"
  }
  destination {
    bucket {
      format     = "CSV"
      bucket_arn = aws_s3_bucket.logs.arn
    }
  }
}

resource "aws_s3_bucket_metric" "data" {
  bucket = aws_s3_bucket.data.id
  name   = "all"
}

resource "aws_s3_object" "hello" {
  depends_on   = [aws_s3_bucket_versioning.data]
  bucket       = aws_s3_bucket.data.id
  key          = "dir/hello"
  content      = "hello ${var.word}"
  content_type = "text/plain"
  tags         = { word = var.word }
  metadata     = { word = var.word }
}

resource "aws_s3_object" "held" {
  bucket                        = aws_s3_bucket.locked.id
  key                           = "held"
  content                       = "x"
  force_destroy                 = true
  object_lock_legal_hold_status = "ON"
  object_lock_mode              = "GOVERNANCE"
  object_lock_retain_until_date = "2040-01-01T00:00:00Z"
}

data "aws_s3_object" "hello" {
  bucket = aws_s3_bucket.data.id
  key    = aws_s3_object.hello.key
}

output "said" {
  value = data.aws_s3_object.hello.body
}

resource "aws_iam_user" "person" {
  name          = "tf-person"
  path          = "/people/"
  force_destroy = true
  tags          = { word = var.word }
}

resource "aws_iam_access_key" "person" {
  user = aws_iam_user.person.name
}

resource "aws_iam_group" "people" {
  name = "tf-people"
}

resource "aws_iam_user_group_membership" "person" {
  user   = aws_iam_user.person.name
  groups = [aws_iam_group.people.name]
}

resource "aws_iam_policy" "reading" {
  name   = "tf-reading"
  policy = local.reading
}

resource "aws_iam_group_policy_attachment" "people" {
  group      = aws_iam_group.people.name
  policy_arn = aws_iam_policy.reading.arn
}

resource "aws_iam_user_policy" "person" {
  name   = "inline"
  user   = aws_iam_user.person.name
  policy = local.reading
}

resource "aws_iam_role" "reader" {
  name        = "tf-reader"
  description = var.word
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { AWS = aws_iam_user.person.arn } }]
  })
}

resource "aws_iam_role_policy_attachment" "reader" {
  role       = aws_iam_role.reader.name
  policy_arn = aws_iam_policy.reading.arn
}

resource "aws_iam_openid_connect_provider" "others" {
  url             = "https://accounts.example.com"
  client_id_list  = [var.word]
  thumbprint_list = ["cf23df2207d99a74fbe169e3eba035e633b65d94"]
}
