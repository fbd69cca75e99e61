using Grid.Formats.Commands;
using Grid.Formats.Operations;

namespace Grid.Resp.Sessions;

/// <summary>
/// Starts a connection's calls when <see cref="CommandOrder"/> admits them. It holds the others in order, and starts them one by one or as a
/// <see cref="CallGroup"/>. A group is the only call of its connection in flight, and never waits for more calls to arrive.
/// </summary>
/// <remarks>Guarded by the session's lock.</remarks>
internal sealed class StartQueue(RespServer server, CommandOrder order)
{
    private readonly LinkedList<HeldCall> _calls = new();

    /// <summary>The steps that follow the calls. No further command is read while there is one.</summary>
    private readonly Queue<(Func<bool> IsReady, Action Start)> _steps = new();
    private CallGroup? _group;
    private UnknownWrites? _unknown;
    private int _heldBarriers;

    public bool IsEmpty => !HasCalls && _steps.Count == 0;

    /// <summary>Whether calls are held or in a group. Every later call must be held too.</summary>
    public bool HasCalls => _calls.Count > 0 || _group is not null;

    /// <summary>The total size of the held calls.</summary>
    public long Bytes { get; private set; }

    /// <summary>Whether the next command could join the held calls in a group.</summary>
    private bool IsGroupOpen => _calls.Last!.Value.MayJoin
        && (order.HasWide || _heldBarriers > 0)
        && _calls.Count < CallGroup.MaxCalls
        && Bytes < CallGroup.MaxBytes;

    /// <summary>Sends a call now, or holds it for <see cref="StartReady"/>.</summary>
    public void Send(ShardCall call, in Operation operation)
    {
        call.RequestBytes = operation.Key.Length + operation.Value.Length;
        call.CanWiden = operation.IsCommand;
        CallStart start = HasCalls || _unknown is { HasGroup: true } ? CallStart.Later : Admit(call);
        if (start != CallStart.Later && server.Bulk.TryEnter(call))
        {
            Start(call, operation, start);
            return;
        }

        _calls.AddLast(new HeldCall(call, operation) { GroupsLeft = CallGroup.Accepts(call) ? CallGroup.MaxAttempts : 0 });
        CountHeld(call, 1);
    }

    /// <summary>Holds a step until <see cref="StartReady"/> finds it ready and has started all earlier calls and steps.</summary>
    public void Hold(Func<bool> isReady, Action start) => _steps.Enqueue((isReady, start));

    /// <summary>Starts the held calls and steps up to the first that isn't ready.</summary>
    /// <returns>Whether the session may read another command.</returns>
    public bool StartReady()
    {
        for (bool hasProgress = true; hasProgress;)
            hasProgress = _group is not null ? TryEndGroup(_group) : _calls.First is { } first ? TryStart(first.Value) : TryStartStep();
        return _steps.Count == 0 && (_calls.Count == 0 || IsGroupOpen);
    }

    public void OnCompleted(ShardCall call, ReadOnlySpan<byte> reply)
    {
        Untrack(call);
        if (reply is not [(byte)RespType.Error, ..])
            _unknown?.OnSucceeded(call);
        else if (_group is null && RespErrors.IsIndeterminate(reply))
            (_unknown ??= new UnknownWrites()).Add(call);
    }

    private CallStart Admit(ShardCall call) =>
        order.Admit(call, call.IsWrite && order.HasWrites && (server.Options.RespOrderedWrites || server.Local.IsEverything));

    private bool TryStartStep()
    {
        if (!_steps.TryPeek(out (Func<bool> IsReady, Action Start) step) || !step.IsReady())
            return false;
        _steps.Dequeue().Start();
        return true;
    }

    private bool TryStart(HeldCall first)
    {
        ShardCall call = first.Call;
        CallStart start = Admit(call);
        if (start == CallStart.Later)
            return false;
        if (_unknown is not null && !_unknown.TryPass(call, out bool mustFail))
        {
            if (mustFail)
                FailFirst(call);
            return mustFail;
        }

        if (order.IsEmpty && _calls.Count > 1 && TryStartGroup())
            return true;
        if (!server.Bulk.TryEnter(call))
            return false;
        RemoveFirst();
        Start(call, first.Operation, start);
        return true;
    }

    private void FailFirst(ShardCall call)
    {
        RemoveFirst();
        Track(call);
        call.BulkCost = 0;
        call.Fail("-TRYAGAIN The command was not run, because an earlier command on one of its keys may still take effect\r\n"u8);
    }

    private void Start(ShardCall call, in Operation unscoped, CallStart start)
    {
        Operation operation = start == CallStart.InShardOrder ? unscoped with { Scope = OperationScope.Shard } : unscoped;
        Track(call);
        _unknown?.OnStarted(call);
        server.Counters.Add(PortCounter.Operations);
        if (call.IsWrite && call.Session.State.Tracker is { Options.IsNoLoop: true } tracker)
            tracker.OwnWrites.OnStarted(call);
        if (call.HasTrackedScript)
            TrackedScriptCall.Send(call, operation);
        else if (call.Line is null)
            server.Data.Send(call, operation);
        else
            server.ScriptGroups.Send(call, operation);
    }

    private bool TryStartGroup()
    {
        CallGroup? group = CallGroup.Plan(_calls, call => server.KeysInFlight.AreFree(call) && _unknown?.AllowsGroup(call) != false);
        if (group is null || !server.KeysInFlight.TryAddGroup(group.NamedKeys))
            return false;
        foreach (HeldCall member in group.Members)
        {
            RemoveFirst();
            Track(member.Call);
        }

        _group = group;
        server.Counters.Add(PortCounter.Operations, group.Members.Length);
        group.Send();
        return true;
    }

    private bool TryEndGroup(CallGroup group)
    {
        if (group.Outcome == GroupOutcome.InFlight)
            return false;
        _group = null;
        if (group.Outcome == GroupOutcome.Rejected)
            PutBack(group);
        else if (group.Outcome == GroupOutcome.Unknown)
            (_unknown ??= new UnknownWrites()).Add(group);
        return true;
    }

    private void PutBack(CallGroup group)
    {
        foreach (HeldCall member in Enumerable.Reverse(group.Members))
        {
            Untrack(member.Call);
            member.GroupsLeft = group.MustRunAlone(member) ? 0 : member.GroupsLeft - 1;
            _calls.AddFirst(member);
            CountHeld(member.Call, 1);
        }
    }

    private void Track(ShardCall call)
    {
        call.MayBeOvertaken = call.IsWrite && server.KeysInFlight.AddWrite(call.KeyHash);
        order.Add(call);
    }

    private void Untrack(ShardCall call)
    {
        order.Remove(call);
        call.MayBeOvertaken = false;
        if (call.IsWrite)
            server.KeysInFlight.RemoveWrite(call.KeyHash);
    }

    private void RemoveFirst()
    {
        CountHeld(_calls.First!.Value.Call, -1);
        _calls.RemoveFirst();
    }

    private void CountHeld(ShardCall call, int sign)
    {
        _heldBarriers += call.IsBarrier ? sign : 0;
        Bytes += sign * call.RequestBytes;
    }
}
