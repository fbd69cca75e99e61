using System.IO.Hashing;
using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Resp.Protocol;
using Grid.Resp.Scripting;

namespace Grid.Resp.Sessions;

/// <summary>Identifies the calls of a script that can share a transaction.</summary>
/// <param name="Keyspace">The keyspace.</param>
/// <param name="Hash">The hash of the routing key and the script.</param>
/// <param name="Principal">The user.</param>
/// <param name="IsResp3">The protocol of the replies.</param>
internal sealed record ScriptLine(string Keyspace, UInt128 Hash, ulong Principal, bool IsResp3)
{
    /// <summary>A larger call is not worth grouping, and a group must fit in a command.</summary>
    private const int MaxCallBytes = 1 << 20;

    /// <summary>Returns the line of a command, or null unless it is a script that declares keys of several shards.</summary>
    public static ScriptLine? Of(ShardCall call, CommandArguments arguments, ReadOnlySpan<int> keys)
    {
        RespServer server = call.Session.Server;
        bool isScript = arguments.Is(0, "EVAL"u8) || Ascii.Equals(arguments[0], ScriptCommands.ByHash);
        if (!call.SpansShards || call.HasTrackedScript || !isScript)
            return null;
        long bytes = 0;
        for (int i = 0; i < arguments.Count; i++)
            bytes += 1 + arguments[i].Length;
        if (bytes > MaxCallBytes)
            return null;
        UInt128 hash = XxHash128.HashToUInt128(arguments[1], (long)XxHash3.HashToUInt64(arguments[keys[0]]));
        return new ScriptLine(call.Keyspace, hash, server.Users.PrincipalOf(call.Session.State.User), call.IsResp3);
    }
}

/// <summary>Runs the waiting calls of a script on several shards as one transaction, so that they share its rounds. Thread-safe.</summary>
/// <remarks>
/// <para>
/// Calls with one routing key run one after another at their shard, and each would take several round trips. Here they wait for the group in
/// flight instead, and form the next one. A call never waits for others to arrive. Only calls of one script are grouped, so that a producer
/// cannot use the memory that is reserved for a consumer.
/// </para>
/// <para>
/// Groups that declare a common key would also wait for each other at its shard, where later calls could no longer join them. A line therefore
/// gives way to one such group before it starts its own. That affects only the size of groups, and never their order or isolation.
/// </para>
/// </remarks>
internal sealed class ScriptGroups(IRespData data, TimeProvider time)
{
    public const int MaxCalls = 32;

    /// <summary>The size of the arguments from which a group takes no further call.</summary>
    private const int FullBytes = 256 << 10;

    private const int MaxComparedKeys = 32;

    /// <summary>How long a line gives way. The other group may be waiting for a shard that this line does not need.</summary>
    public static readonly TimeSpan MaxGiveWay = TimeSpan.FromMilliseconds(50);

    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(15);

    private readonly Dictionary<ScriptLine, Line> _lines = [];

    /// <summary>The latest line with a group in flight whose first call declares a key.</summary>
    private readonly Dictionary<(string Keyspace, ulong Key), Line> _running = [];
    private readonly Lock _lock = new();

    /// <summary>Sends or queues a call that has a <see cref="ShardCall.Line"/>.</summary>
    public void Send(ShardCall call, in Operation operation)
    {
        // The calls of a line differ only after the command's name and the script.
        SpanReader prefix = new(operation.Value);
        prefix.ReadBytes();
        prefix.ReadBytes();
        int prefixBytes = prefix.Position;
        Member member = new(call, operation.Value[prefixBytes..].ToArray(), time.GetTimestamp());
        Line? line;
        lock (_lock)
        {
            if (_lines.TryGetValue(call.Line!, out line))
            {
                line.Waiting.Enqueue(member);
                return;
            }

            _lines.Add(call.Line!, line = new Line(call.Line!, operation.Key.ToArray(), operation.Value[..prefixBytes].ToArray()));
            if (TryGiveWay(line, member))
            {
                line.Waiting.Enqueue(member);
                return;
            }

            MarkRunning(line, member);
        }

        Start(line, [member]);
    }

    private static IEnumerable<(string Keyspace, ulong Key)> KeysOf(Member member) =>
        member.Call.KeyHashes.Take(MaxComparedKeys).Select(key => (member.Call.Keyspace, key));

    /// <summary>Makes a line wait if a group in flight declares a key of its next call. The caller holds the lock.</summary>
    private bool TryGiveWay(Line line, Member next)
    {
        if (KeysOf(next).Select(_running.GetValueOrDefault).FirstOrDefault(static other => other is not null) is not { } running)
            return false;
        running.Followers.Add(line);
        line.GiveWayTimer = time.CreateTimer(_ => EndGiveWay(line), null, MaxGiveWay, Timeout.InfiniteTimeSpan);
        return true;
    }

    /// <summary>Both the timer and the end of the other group call this. A late call can only shorten a later wait.</summary>
    private void EndGiveWay(Line line)
    {
        ITimer? timer;
        lock (_lock)
            (timer, line.GiveWayTimer) = (line.GiveWayTimer, null);
        if (timer is null)
            return;
        timer.Dispose();
        Continue(line, mayGiveWay: false);
    }

    private void MarkRunning(Line line, Member first)
    {
        foreach ((string, ulong) key in KeysOf(first))
            _running[key] = line;
    }

    private void Start(Line line, List<Member> members)
    {
        RespRequest request = members is [var single] ? new RespRequest([.. line.Prefix, .. single.Arguments]) : RespRequest.Build(batch =>
        {
            batch.Add("GRID.MULTI").Add(1).Add(line.Prefix).Add(0);
            foreach (Member member in members)
                batch.Add(line.Name.Keyspace).Add(0).Add(member.Arguments);
        });
        data.Send(new GroupCall(this, line, members) { Command = members[0].Call.Command, IsBarrier = true }, new Operation
        {
            Kind = OperationKind.WriteCommand,
            Flags = line.Name.IsResp3 ? OperationFlags.None : OperationFlags.Resp2,
            Principal = line.Name.Principal,
            Key = line.Key,
            Value = request.Encoded,
        });
    }

    /// <summary>Starts the next groups. This one has been answered, so the calls that its replies released are waiting too.</summary>
    private void OnEnded(Line line, Member first)
    {
        Line[] followers;
        lock (_lock)
        {
            foreach ((string, ulong) key in KeysOf(first))
            {
                if (ReferenceEquals(_running.GetValueOrDefault(key), line))
                    _running.Remove(key);
            }

            followers = [.. line.Followers];
            line.Followers.Clear();
        }

        foreach (Line follower in followers)
            EndGiveWay(follower);
        Continue(line, mayGiveWay: line.Repeated.Count == 0);
    }

    /// <summary>Starts the next group of a line that has none in flight, or removes the line if no call is waiting.</summary>
    private void Continue(Line line, bool mayGiveWay)
    {
        List<Member> members = [], overdue = [];
        lock (_lock)
        {
            if (mayGiveWay && line.Waiting.TryPeek(out Member? first) && TryGiveWay(line, first))
                return;
            if (line.Repeated.TryDequeue(out Member? repeated))
                members.Add(repeated);
            for (int bytes = 0; repeated is null && members.Count < MaxCalls && bytes < FullBytes && line.Waiting.TryDequeue(out Member? next);)
            {
                bool isOverdue = time.GetElapsedTime(next.QueuedAt) > MaxWait;
                (isOverdue ? overdue : members).Add(next);
                bytes += isOverdue ? 0 : next.Arguments.Length;
            }

            if (members.Count == 0)
                _lines.Remove(line.Name);
            else
                MarkRunning(line, members[0]);
        }

        foreach (Member member in overdue)
            member.Call.Fail(Encoding.ASCII.GetBytes($"-TRYAGAIN The script was not run: earlier calls took over {MaxWait.Seconds} s\r\n"));
        if (members.Count > 0)
            Start(line, members);
    }

    private sealed record Member(ShardCall Call, byte[] Arguments, long QueuedAt);

    private sealed record Line(ScriptLine Name, byte[] Key, byte[] Prefix)
    {
        public Queue<Member> Waiting { get; } = new();

        /// <summary>The members of a failed group, which run again one by one. Only the group in flight uses it.</summary>
        public Queue<Member> Repeated { get; } = new();

        /// <summary>The lines that have given way to the group in flight.</summary>
        public List<Line> Followers { get; } = [];

        /// <summary>Set while the line gives way to another one.</summary>
        public ITimer? GiveWayTimer { get; set; }
    }

    private sealed class GroupCall(ScriptGroups groups, Line line, List<Member> members)
        : ShardCall(members[0].Call.Session, line.Name.Keyspace, members[0].Call.Shard, line.Key, isWrite: true)
    {
        public override bool IsIndependent => true;

        public override void Complete(ReadOnlySpan<byte> reply)
        {
            RespReader reader = new(reply);
            if (members is [var single])
                single.Call.Complete(reply);
            else if (reader.Read().Type == RespType.Error)
                members.ForEach(line.Repeated.Enqueue);
            else
                CompleteEach(reader);
            groups.OnEnded(line, members[0]);
        }

        /// <summary>The group may have run, so it is not repeated. An error that its shard replies, in contrast, has changed nothing.</summary>
        public override void Fail(ReadOnlySpan<byte> error)
        {
            foreach (Member member in members)
                member.Call.Fail(error);
            groups.OnEnded(line, members[0]);
        }

        private void CompleteEach(RespReader replies)
        {
            foreach (Member member in members)
                member.Call.Complete(replies.ReadEncoded());
        }
    }
}
