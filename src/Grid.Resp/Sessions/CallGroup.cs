using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Resp.Scripting;

namespace Grid.Resp.Sessions;

/// <summary>The outcome of a <see cref="CallGroup"/>.</summary>
internal enum GroupOutcome
{
    InFlight,

    /// <summary>Each call has its reply.</summary>
    Answered,

    /// <summary>Nothing has changed, and no call has a reply.</summary>
    Rejected,

    /// <summary>Each call has an error, but the group may have taken effect or may still do so.</summary>
    Unknown,
}

/// <summary>Consecutive calls of one connection that run as one transaction, because each would otherwise wait for a commit.</summary>
/// <remarks>
/// A script or an EXEC follows all earlier commands of its connection, on any key and as any client sees them. Separate commits on different
/// shards can't overlap without breaking that: a failover could lose the first and keep the second. A transaction keeps all or none, and
/// finds undeclared keys by itself. See src/docs/internals/commands.md.
/// </remarks>
internal sealed class CallGroup : ShardCall
{
    public const int MaxCalls = 128;

    /// <summary>The size of the largest call, and the size from which a group takes no further call.</summary>
    public const int MaxBytes = 256 << 10;

    /// <summary>The largest number of keys that a call may name. A command with more needs a turn.</summary>
    public const int MaxKeysPerCall = BulkAdmission.MinKeys - 1;

    /// <summary>The number of rejected groups after which a call runs alone.</summary>
    public const int MaxAttempts = 3;

    /// <summary>A transaction waits for the commit of its prepare records, and then for that of its decision.</summary>
    private const int CommitsOfTransaction = 2;

    private volatile GroupOutcome _outcome;

    /// <summary>The indexes of the calls that have caused a rejection, or null if the shard has named none.</summary>
    private int[]? _refused;

    private CallGroup(HeldCall[] members, HeldCall home)
        : base(home.Call.Session, home.Call.Keyspace, home.Call.Shard, home.Key, isWrite: true)
    {
        Members = members;
        Home = home;
        NamedKeys = [.. members.SelectMany(static member => member.Call.KeyHashes)];
        IsBarrier = true;
    }

    public HeldCall[] Members { get; }

    /// <summary>The call whose routing key the group uses.</summary>
    public HeldCall Home { get; }

    /// <summary>The hashes of the keys that the calls name.</summary>
    public ulong[] NamedKeys { get; }

    /// <summary>The session is resumed when this has changed.</summary>
    public GroupOutcome Outcome => _outcome;

    public override bool IsIndependent => true;

    /// <summary>Returns whether a call can gain from a group, and is likely to pass the checks of its home.</summary>
    public static bool Accepts(ShardCall call)
    {
        RespServer server = call.Session.Server;

        // A pop can be withdrawn, and tracking needs the version and the keys of each call.
        if (!call.IsGroupable || call.IsTake || call.Session.State.Tracker is not null || call.RequestBytes > MaxBytes)
            return false;

        // A unique index or a database would check only the net changes.
        KeyspaceRouting routing = server.Local.Routing;
        bool hasConstraints = routing.FindBacked(call.Keyspace) is not null || routing.Unique?.Of(call.Keyspace) is [_, ..];
        return !hasConstraints && !server.Local.IsEverything;
    }

    /// <summary>Returns a group of the first calls, or null if they would end as soon one by one.</summary>
    /// <param name="held">The calls that wait, in order.</param>
    /// <param name="isFree">Returns whether a call may bypass the pipelines of its keys' shards.</param>
    public static CallGroup? Plan(IEnumerable<HeldCall> held, Func<ShardCall, bool> isFree)
    {
        HeldCall first = held.First();
        HeldCall[] members = [.. held.Take(MaxCalls).TakeWhile(next =>
            next.MayJoin && next.Principal == first.Principal && next.Call.IsResp3 == first.Call.IsResp3 && isFree(next.Call))];
        return members.Any(static member => member.Call.IsBarrier) && CountSerialCommits(members) > CommitsOfTransaction
            ? new CallGroup(members, members.First(static member => member.Call.IsWrite))
            : null;
    }

    /// <summary>Returns whether a call of a rejected group must not join another one.</summary>
    public bool MustRunAlone(HeldCall member) => _refused?.Contains(Array.IndexOf(Members, member)) != false;

    public void Send()
    {
        PooledBuffer command = PooledBuffer.Rent(Members.Sum(static member => member.Call.RequestBytes));
        try
        {
            CommandWriter writer = new CommandWriter(command).Add(GroupCommand.Name);
            foreach (HeldCall member in Members)
                member.WriteTo(writer);
            Session.Server.Data.Send(this, new Operation
            {
                Kind = OperationKind.WriteCommand,
                Flags = Home.Call.IsResp3 ? OperationFlags.None : OperationFlags.Resp2,
                Principal = Home.Principal,
                Key = Home.Key,
                Value = command.Span,
            });
        }
        finally
        {
            command.Release();
        }
    }

    /// <summary>An error of the shard has changed nothing.</summary>
    public override void Complete(ReadOnlySpan<byte> reply)
    {
        RespReader replies = new(reply);
        if (replies.Read().Type == RespType.Error)
        {
            _refused = GroupCommand.ReadRefused(reply);
            OnError(reply, RespErrors.IsIndeterminate(reply));
            return;
        }

        foreach (HeldCall member in Members)
            member.Call.Complete(replies.ReadEncoded());
        End(GroupOutcome.Answered);
    }

    /// <summary>An unexpected failure of the port's client promises nothing about the outcome.</summary>
    public override void Fail(ReadOnlySpan<byte> error) => OnError(error, RespErrors.IsIndeterminate(error) || error.StartsWith("-ERR "u8));

    /// <summary>Estimates the number of consecutive commits that the calls would wait for without a group.</summary>
    private static int CountSerialCommits(HeldCall[] members)
    {
        int earlier = 0;
        int concurrent = 0;
        for (int i = 0; i < members.Length; i++)
        {
            ShardCall call = members[i].Call;
            if (i > 0 && AwaitsReply(call, members[i - 1].Call))
            {
                earlier += concurrent;
                concurrent = 0;
            }

            if (call.IsWrite)
                concurrent = Math.Max(concurrent, call.SpansShards ? CommitsOfTransaction : 1);
        }

        return earlier + concurrent;
    }

    private static bool AwaitsReply(ShardCall call, ShardCall previous) =>
        !call.HasSameRoute(previous) && call.MustFollow(previous) && !(call.IsBarrier && call.SharesPipelineWith(previous));

    private void OnError(ReadOnlySpan<byte> error, bool mayBeApplied)
    {
        if (!mayBeApplied)
        {
            End(GroupOutcome.Rejected);
            return;
        }

        // A read can't be repeated either, because it could see the writes that follow it.
        foreach (HeldCall member in Members)
            member.Call.Fail(member.Call.IsWrite ? error : "-TRYAGAIN The reply was lost. Repeat the command\r\n"u8);
        End(GroupOutcome.Unknown);
    }

    private void End(GroupOutcome outcome)
    {
        Session.Server.KeysInFlight.RemoveGroup(NamedKeys);
        _outcome = outcome;
        Session.Resume();
    }
}
