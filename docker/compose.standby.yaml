# An override for compose.yaml: an active and a standby broker that share PostgreSQL and an S3 bucket
# (docs/reference/broker.md). In this folder:
#
#   docker compose -f compose.yaml -f compose.standby.yaml up
#
# To see a failover, run `docker compose stop broker`. In production, put the brokers, the database and the
# bucket on separate machines.
services:
  database:
    image: postgres:16
    restart: unless-stopped
    environment: {POSTGRES_USER: gradmill, POSTGRES_PASSWORD: gradmill}
    volumes: ["database:/var/lib/postgresql/data"]
    healthcheck: {test: pg_isready -U gradmill, interval: 2s}

  bucket:
    image: chrislusf/seaweedfs
    restart: unless-stopped
    command: server -dir=/data -s3 -ip=bucket
    volumes: ["bucket:/data"]
    environment: &bucket {AWS_ACCESS_KEY_ID: gradmill, AWS_SECRET_ACCESS_KEY: gradmill}
    healthcheck: # It creates the bucket, too.
      test: >
        echo s3.bucket.list | weed shell -master=bucket:9333 | grep -qw gradmill ||
        { echo s3.bucket.create -name gradmill | weed shell -master=bucket:9333; false; }
      interval: 5s
      start_period: 2m

  broker: &broker
    depends_on:
      keys: {condition: service_completed_successfully}
      database: {condition: service_healthy}
      bucket: {condition: service_healthy}
    environment: {<<: *bucket, AWS_ENDPOINT_URL: "http://bucket:8333", PGPASSWORD: gradmill}
    command: >
      broker --open --key own.key --house house.pub --listen tcp://0.0.0.0:7700 --dir first --standby
      --store postgres://gradmill@database/gradmill --blobs s3://gradmill/blobs

  second:
    <<: *broker
    image: gradmill
    pull_policy: never
    restart: unless-stopped
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    volumes: ["broker:/home/gradmill/broker"] # for the keys
    working_dir: /home/gradmill/broker
    command: >
      broker --open --key own.key --house house.pub --listen tcp://0.0.0.0:7700 --dir second --standby
      --store postgres://gradmill@database/gradmill --blobs s3://gradmill/blobs

  house:
    command: worker --key own.key --broker tcp://broker:7700,tcp://second:7700 --broker-key broker.pub

  worker:
    command: >
      worker --key own.key --broker tcp://broker:7700,tcp://second:7700 --broker-key broker.pub --device all

volumes:
  database:
  bucket:
