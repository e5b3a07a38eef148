AWSTemplateFormatVersion: "2010-09-09"
Description: >-
  A Starling cluster that sizes itself: an Auto Scaling group of nodes behind a load balancer, a seed node that stays, and an instance that
  runs starling autoscale. Only that instance may change the group.

Parameters:
  Vpc:
    Type: AWS::EC2::VPC::Id
    Description: With DNS support and DNS host names.
  VpcCidr:
    Type: String
    Description: Addresses of the VPC. The nodes trust proxies there to name their clients.
    AllowedPattern: ^[0-9.]+/[0-9]+$
  Subnets:
    Type: List<AWS::EC2::Subnet::Id>
    Description: Public subnets in at least two availability zones, better three. The group spreads its nodes over them.
  Certificate:
    Type: String
    Description: ARN of the certificate for the cluster's domain, in Certificate Manager.
  Secret:
    Type: String
    Description: >-
      ARN of a secret in Secrets Manager: a JSON object with the files node.yaml, autoscale.env (LIVEKIT_API_KEY and LIVEKIT_API_SECRET)
      and, for a bucket, environment.
    AllowedPattern: ^arn:[a-z-]+:secretsmanager:[a-z0-9-]+:[0-9]+:secret:[A-Za-z0-9/_+=.@-]+$
  Image:
    Type: AWS::EC2::Image::Id
    Description: Debian 12 or later, for the architecture of the package and the instance types.
  PackageUrl:
    Type: String
    Description: URL of the Debian package, which has to stay valid for later instances.
    AllowedPattern: ^[a-z]+://[^'\s]+$
  PackageSha256:
    Type: String
    AllowedPattern: ^[0-9a-f]{64}$
  Pool:
    Type: String
    Description: Name of the pool in scaling.pools of node.yaml.
    Default: rooms
    AllowedPattern: ^[a-z0-9-]{1,30}$
  Roles:
    Type: String
    Description: Roles of that pool.
    Default: room,record,transcode
    AllowedPattern: ^(room|record|transcode)(,(room|record|transcode))*$
  MaxSize:
    Type: Number
    Description: Most instances of the group. Allow a few more than the pool's max, for nodes that drain.
    MinValue: 1
  InstanceType:
    Type: String
    Default: c6i.large
  Capacity:
    Type: String
    Description: Capacity of a node. Give the baseline bandwidth of the instance type, which the node cannot detect.
    Default: 750Mbps
    AllowedPattern: ^[A-Za-z0-9.,]+$
  DiskSize:
    Type: Number
    Description: Disk of a node, in GiB.
    Default: 30
    MinValue: 8
  OnDemandPercentage:
    Type: Number
    Description: Share of on-demand instances beyond the first three. The others are spot instances.
    Default: 100
    MinValue: 0
    MaxValue: 100
  SmallInstanceType:
    Type: String
    Description: Type of the seed and the autoscaler.
    Default: t3.small
  TcpDomain:
    Type: String
    Description: >-
      Second domain that the certificate covers, for a network load balancer. It lets in clients whose firewall passes only TLS to port 443,
      and RTMP senders. Empty = no such load balancer.
    Default: ""
    AllowedPattern: ^[a-z0-9.-]*$
  RtmpSenders:
    Type: String
    Description: Addresses that may send RTMP to TcpDomain, such as 0.0.0.0/0. Empty = no RTMP.
    Default: ""
    AllowedPattern: ^([0-9.]+/[0-9]+)?$

Rules:
  RtmpNeedsItsDomain:
    RuleCondition: !Equals [!Ref TcpDomain, ""]
    Assertions:
      - {Assert: !Equals [!Ref RtmpSenders, ""], AssertDescription: RtmpSenders needs TcpDomain.}

Conditions:
  HasTurn: !Not [!Equals [!Ref TcpDomain, ""]]
  HasRtmp: !And [!Not [!Equals [!Ref TcpDomain, ""]], !Not [!Equals [!Ref RtmpSenders, ""]]]

Resources:
  BalancerFirewall:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: HTTPS
      VpcId: !Ref Vpc
      SecurityGroupIngress:
        - {IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 0.0.0.0/0}
  ClientFirewall:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: Media of clients, and HTTP of the load balancer
      VpcId: !Ref Vpc
      SecurityGroupIngress:
        - {IpProtocol: udp, FromPort: 7882, ToPort: 7882, CidrIp: 0.0.0.0/0}
        - {IpProtocol: tcp, FromPort: 7881, ToPort: 7881, CidrIp: 0.0.0.0/0}
        - {IpProtocol: tcp, FromPort: 7880, ToPort: 7880, SourceSecurityGroupId: !Ref BalancerFirewall}
  ClusterFirewall:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: Traffic between the instances of the cluster
      VpcId: !Ref Vpc
  ClusterTraffic:
    Type: AWS::EC2::SecurityGroupIngress
    Properties:
      GroupId: !Ref ClusterFirewall
      SourceSecurityGroupId: !Ref ClusterFirewall
      IpProtocol: "-1"

  Balancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Properties:
      Subnets: !Ref Subnets
      SecurityGroups: [!Ref BalancerFirewall]
  Targets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties:
      VpcId: !Ref Vpc
      Protocol: HTTP
      Port: 7880
      HealthCheckPath: /ready
      HealthCheckIntervalSeconds: 5
      HealthCheckTimeoutSeconds: 3
      HealthyThresholdCount: 2
      UnhealthyThresholdCount: 2
      TargetGroupAttributes:
        - {Key: deregistration_delay.timeout_seconds, Value: "30"}
  Listener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: !Ref Balancer
      Protocol: HTTPS
      Port: 443
      SslPolicy: ELBSecurityPolicy-TLS13-1-2-2021-06
      Certificates: [{CertificateArn: !Ref Certificate}]
      DefaultActions: [{Type: forward, TargetGroupArn: !Ref Targets}]

  # A draining node fails its health check, and keeps its connections through this load balancer.
  TcpBalancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Condition: HasTurn
    Properties:
      Type: network
      Subnets: !Ref Subnets
      SecurityGroups: [!Ref TcpFirewall]
      LoadBalancerAttributes: [{Key: load_balancing.cross_zone.enabled, Value: "true"}]
  TcpFirewall:
    Type: AWS::EC2::SecurityGroup
    Condition: HasTurn
    Properties:
      GroupDescription: TURN over TLS, and RTMP
      VpcId: !Ref Vpc
  TcpHealthChecks:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: HasTurn
    Properties: {GroupId: !Ref ClientFirewall, IpProtocol: tcp, FromPort: 7880, ToPort: 7880, SourceSecurityGroupId: !Ref TcpFirewall}
  TurnToBalancer:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: HasTurn
    Properties: {GroupId: !Ref TcpFirewall, IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 0.0.0.0/0}
  TurnToNodes:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: HasTurn
    Properties: {GroupId: !Ref ClientFirewall, IpProtocol: tcp, FromPort: 5349, ToPort: 5349, SourceSecurityGroupId: !Ref TcpFirewall}
  TurnTargets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Condition: HasTurn
    Properties:
      VpcId: !Ref Vpc
      Protocol: TCP
      Port: 5349
      HealthCheckProtocol: HTTP
      HealthCheckPort: "7880"
      HealthCheckPath: /ready
      HealthCheckIntervalSeconds: 10
      HealthyThresholdCount: 2
      TargetGroupAttributes:
        - {Key: deregistration_delay.timeout_seconds, Value: "30"}
        - {Key: target_health_state.unhealthy.connection_termination.enabled, Value: "false"}
  TurnListener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Condition: HasTurn
    Properties:
      LoadBalancerArn: !Ref TcpBalancer
      Port: 443
      Protocol: TLS
      SslPolicy: ELBSecurityPolicy-TLS13-1-2-2021-06
      Certificates: [{CertificateArn: !Ref Certificate}]
      DefaultActions: [{Type: forward, TargetGroupArn: !Ref TurnTargets}]
  RtmpToBalancer:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: HasRtmp
    Properties: {GroupId: !Ref TcpFirewall, IpProtocol: tcp, FromPort: 1935, ToPort: 1935, CidrIp: !Ref RtmpSenders}
  RtmpToNodes:
    Type: AWS::EC2::SecurityGroupIngress
    Condition: HasRtmp
    Properties: {GroupId: !Ref ClientFirewall, IpProtocol: tcp, FromPort: 1935, ToPort: 1935, SourceSecurityGroupId: !Ref TcpFirewall}
  RtmpTargets:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Condition: HasRtmp
    Properties:
      VpcId: !Ref Vpc
      Protocol: TCP
      Port: 1935
      HealthCheckProtocol: HTTP
      HealthCheckPort: "7880"
      HealthCheckPath: /ready
      HealthCheckIntervalSeconds: 10
      HealthyThresholdCount: 2
      TargetGroupAttributes:
        - {Key: deregistration_delay.timeout_seconds, Value: "30"}
        - {Key: target_health_state.unhealthy.connection_termination.enabled, Value: "false"}
  RtmpListener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Condition: HasRtmp
    Properties:
      LoadBalancerArn: !Ref TcpBalancer
      Port: 1935
      Protocol: TCP
      DefaultActions: [{Type: forward, TargetGroupArn: !Ref RtmpTargets}]

  # For the first boot of an instance. Its node cannot reach the metadata service, which has this role's credentials.
  BootRole:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement: [{Effect: Allow, Principal: {Service: ec2.amazonaws.com}, Action: "sts:AssumeRole"}]
      Policies:
        - PolicyName: configuration
          PolicyDocument:
            Version: "2012-10-17"
            Statement: [{Effect: Allow, Action: "secretsmanager:GetSecretValue", Resource: !Ref Secret}]
  BootProfile:
    Type: AWS::IAM::InstanceProfile
    Properties:
      Roles: [!Ref BootRole]

  # A node without roles belongs to no pool, so it is never removed.
  Seed:
    Type: AWS::EC2::Instance
    Properties:
      ImageId: !Ref Image
      InstanceType: !Ref SmallInstanceType
      IamInstanceProfile: !Ref BootProfile
      MetadataOptions: {HttpTokens: required}
      NetworkInterfaces:
        - {DeviceIndex: "0", AssociatePublicIpAddress: true, SubnetId: !Select [0, !Ref Subnets], GroupSet: [!Ref ClusterFirewall]}
      Tags: [{Key: Name, Value: !Sub "${AWS::StackName}-seed"}]
      UserData:
        Fn::Base64: !Sub |
          #!/bin/sh
          set -eu
          export AWS_DEFAULT_REGION=${AWS::Region} DEBIAN_FRONTEND=noninteractive
          curl -fsSL --retry 5 -o /var/tmp/starling.deb '${PackageUrl}'
          echo '${PackageSha256}  /var/tmp/starling.deb' | sha256sum --check
          systemctl mask starling.service
          apt-get update
          apt-get -o DPkg::Lock::Timeout=300 install -y --no-install-recommends /var/tmp/starling.deb awscli jq
          /usr/lib/starling/autoscale/aws-files '${Secret}' node.yaml environment
          metadata=${!AWS_EC2_METADATA_SERVICE_ENDPOINT:-http://169.254.169.254}/latest
          token=$(curl -fsS --retry 5 -X PUT -H 'X-aws-ec2-metadata-token-ttl-seconds: 60' "$metadata/api/token")
          zone=$(curl -fsS --retry 5 -H "X-aws-ec2-metadata-token: $token" "$metadata/meta-data/placement/availability-zone")
          /usr/lib/starling/autoscale/start-node --node-id="seed-$(cat /var/lib/cloud/data/instance-id)" --roles= --zone="$zone"
  Zone:
    Type: AWS::Route53::HostedZone
    Properties:
      Name: !Sub ${AWS::StackName}.internal
      VPCs: [{VPCId: !Ref Vpc, VPCRegion: !Ref "AWS::Region"}]
  SeedName:
    Type: AWS::Route53::RecordSet
    Properties:
      HostedZoneId: !Ref Zone
      Name: !Sub seed.${AWS::StackName}.internal
      Type: A
      TTL: "10"
      ResourceRecords: [!GetAtt Seed.PrivateIp]

  NodeTemplate:
    Type: AWS::EC2::LaunchTemplate
    Properties:
      LaunchTemplateData:
        ImageId: !Ref Image
        InstanceType: !Ref InstanceType
        IamInstanceProfile: {Arn: !GetAtt BootProfile.Arn}
        MetadataOptions: {HttpTokens: required}
        NetworkInterfaces:
          - {DeviceIndex: 0, AssociatePublicIpAddress: true, Groups: [!Ref ClusterFirewall, !Ref ClientFirewall]}
        BlockDeviceMappings:
          - {DeviceName: /dev/xvda, Ebs: {VolumeSize: !Ref DiskSize, VolumeType: gp3, Encrypted: true}}
        UserData:
          Fn::Base64: !Sub |
            #!/bin/sh
            set -eu
            # The group replaces an instance that is off.
            trap '[ $? = 0 ] || poweroff' EXIT
            export AWS_DEFAULT_REGION=${AWS::Region} DEBIAN_FRONTEND=noninteractive
            curl -fsSL --retry 5 -o /var/tmp/starling.deb '${PackageUrl}'
            echo '${PackageSha256}  /var/tmp/starling.deb' | sha256sum --check
            systemctl mask starling.service
            apt-get update
            apt-get -o DPkg::Lock::Timeout=300 install -y /var/tmp/starling.deb awscli jq
            /usr/lib/starling/autoscale/aws-files '${Secret}' node.yaml environment
            metadata=${!AWS_EC2_METADATA_SERVICE_ENDPOINT:-http://169.254.169.254}/latest
            token=$(curl -fsS --retry 5 -X PUT -H 'X-aws-ec2-metadata-token-ttl-seconds: 60' "$metadata/api/token")
            address=$(curl -fsS --retry 5 -H "X-aws-ec2-metadata-token: $token" "$metadata/meta-data/public-ipv4")
            zone=$(curl -fsS --retry 5 -H "X-aws-ec2-metadata-token: $token" "$metadata/meta-data/placement/availability-zone")
            systemctl enable --now starling-aws-notices.service
            [ -z '${TcpDomain}' ] || set -- --set=turn.enabled=true --set=turn.tls_port=5349 --set=turn.external_tls=true --set=turn.domain=${TcpDomain}
            [ -z '${RtmpSenders}' ] || set -- "$@" --set=ingress.rtmp_port=1935 --set=ingress.rtmp_base_url=rtmp://${TcpDomain}/live
            # A node that does not find the seed must not serve alone: the load balancer would send clients to it.
            /usr/lib/starling/autoscale/start-node --node-id="$(cat /var/lib/cloud/data/instance-id)" --roles=${Roles} \
              --seed=seed.${AWS::StackName}.internal:7946 --set=cluster.join_wait=10m \
              --zone="$zone" --node-ip="$address" --capacity=${Capacity} '--set=trusted_proxies=[${VpcCidr}]' "$@"
  # It has no desired capacity, which an update of the stack would restore.
  Nodes:
    Type: AWS::AutoScaling::AutoScalingGroup
    Properties:
      AutoScalingGroupName: !Sub ${AWS::StackName}-${Pool}
      MinSize: "0"
      MaxSize: !Ref MaxSize
      VPCZoneIdentifier: !Ref Subnets
      TargetGroupARNs: !If [HasRtmp, [!Ref Targets, !Ref TurnTargets, !Ref RtmpTargets], !If [HasTurn, [!Ref Targets, !Ref TurnTargets], [!Ref Targets]]]
      # A draining node fails the load balancer's check, and must not be terminated for that.
      HealthCheckType: EC2
      # Protected instances would hold up the deletion of the stack. The group has no scaling policy, so it removes none by itself.
      NewInstancesProtectedFromScaleIn: false
      MixedInstancesPolicy:
        InstancesDistribution:
          OnDemandBaseCapacity: 3
          OnDemandPercentageAboveBaseCapacity: !Ref OnDemandPercentage
          SpotAllocationStrategy: price-capacity-optimized
        LaunchTemplate:
          LaunchTemplateSpecification: {LaunchTemplateId: !Ref NodeTemplate, Version: !GetAtt NodeTemplate.LatestVersionNumber}
          Overrides: [{InstanceType: !Ref InstanceType}]
      # Time in which starling-aws-notices.service stops the node, so that it drains and leaves the cluster.
      # The hook ends by its timeout, which needs no credentials.
      LifecycleHookSpecificationList:
        - {LifecycleHookName: drain, LifecycleTransition: "autoscaling:EC2_INSTANCE_TERMINATING", HeartbeatTimeout: 120, DefaultResult: CONTINUE}
      Tags: [{Key: Name, Value: !Sub "${AWS::StackName}-${Pool}", PropagateAtLaunch: true}]

  AutoscalerRole:
    Type: AWS::IAM::Role
    Properties:
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement: [{Effect: Allow, Principal: {Service: ec2.amazonaws.com}, Action: "sts:AssumeRole"}]
      Policies:
        - PolicyName: autoscale
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - {Effect: Allow, Action: "secretsmanager:GetSecretValue", Resource: !Ref Secret}
              - {Effect: Allow, Action: ["autoscaling:DescribeAutoScalingGroups", "ec2:DescribeInstances"], Resource: "*"}
              - Effect: Allow
                Action: ["autoscaling:SetDesiredCapacity", "autoscaling:TerminateInstanceInAutoScalingGroup", "autoscaling:SuspendProcesses"]
                Resource:
                  - !Sub arn:${AWS::Partition}:autoscaling:${AWS::Region}:${AWS::AccountId}:autoScalingGroup:*:autoScalingGroupName/${Nodes}
  AutoscalerProfile:
    Type: AWS::IAM::InstanceProfile
    Properties:
      Roles: [!Ref AutoscalerRole]
  # Its starling.service stays masked.
  Autoscaler:
    Type: AWS::EC2::Instance
    DependsOn: SeedName
    Properties:
      ImageId: !Ref Image
      InstanceType: !Ref SmallInstanceType
      IamInstanceProfile: !Ref AutoscalerProfile
      MetadataOptions: {HttpTokens: required}
      NetworkInterfaces:
        - {DeviceIndex: "0", AssociatePublicIpAddress: true, SubnetId: !Select [0, !Ref Subnets], GroupSet: [!Ref ClusterFirewall]}
      Tags: [{Key: Name, Value: !Sub "${AWS::StackName}-autoscaler"}]
      UserData:
        Fn::Base64: !Sub |
          #!/bin/sh
          set -eu
          export AWS_DEFAULT_REGION=${AWS::Region} DEBIAN_FRONTEND=noninteractive
          curl -fsSL --retry 5 -o /var/tmp/starling.deb '${PackageUrl}'
          echo '${PackageSha256}  /var/tmp/starling.deb' | sha256sum --check
          systemctl mask starling.service
          apt-get update
          apt-get -o DPkg::Lock::Timeout=300 install -y --no-install-recommends /var/tmp/starling.deb awscli jq
          /usr/lib/starling/autoscale/aws-files '${Secret}' autoscale.env
          cat >> /etc/starling/autoscale.env <<END
          AUTOSCALE_COMMAND=/usr/lib/starling/autoscale/aws
          AUTOSCALE_PREFIX=${AWS::StackName}
          AWS_DEFAULT_REGION=${AWS::Region}
          STARLING_URL=http://seed.${AWS::StackName}.internal:7880
          END
          # Rebalancing between zones would replace instances that have rooms. CloudFormation has no property for this.
          aws autoscaling suspend-processes --auto-scaling-group-name '${Nodes}' --scaling-processes AZRebalance
          systemctl enable --now starling-autoscale.service

Outputs:
  BalancerName:
    Description: Target of the DNS record of the cluster's domain.
    Value: !GetAtt Balancer.DNSName
  TcpBalancerName:
    Condition: HasTurn
    Description: Target of the DNS record of TcpDomain.
    Value: !GetAtt TcpBalancer.DNSName
