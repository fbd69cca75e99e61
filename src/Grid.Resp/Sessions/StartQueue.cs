using Grid.Formats.Operations;

namespace Grid.Resp.Sessions;

/// <summary>Starts a connection's calls when <see cref="CommandOrder"/> admits them, and holds the steps that must wait, in order.</summary>
/// <remarks>Guarded by the session's lock.</remarks>
internal sealed class StartQueue(RespServer server, CommandOrder order)
{
    private readonly Queue<(Func<bool> IsReady, Action Start)> _held = new();

    public bool IsEmpty => _held.Count == 0;

    /// <summary>Sends a call now, or holds it with a copy of its operation.</summary>
    public void Send(ShardCall call, in Operation operation)
    {
        call.RequestBytes = operation.Key.Length + operation.Value.Length;
        call.CanWiden = operation.IsCommand && server.FormatLevel >= FormatLevels.Extended;
        CallStart start = IsEmpty ? Admit(call) : CallStart.Later;
        if (start == CallStart.Now && server.Bulk.TryEnter(call))
            Start(call, operation);
        else if (start == CallStart.InShardOrder)
            Start(call, operation with { Scope = OperationScope.Shard });
        else
            Hold(call, operation);
    }

    /// <summary>Holds a step until <see cref="StartReady"/> finds it ready and has started all earlier ones.</summary>
    public void Hold(Func<bool> isReady, Action start) => _held.Enqueue((isReady, start));

    /// <summary>Starts the held steps up to the first that isn't ready.</summary>
    /// <returns>Whether no step is left.</returns>
    public bool StartReady()
    {
        while (_held.TryPeek(out (Func<bool> IsReady, Action Start) step) && step.IsReady())
            _held.Dequeue().Start();
        return IsEmpty;
    }

    private CallStart Admit(ShardCall call) =>
        order.Admit(call, call.IsWrite && order.HasWrites && (server.Options.RespOrderedWrites || server.Local.IsEverything));

    private void Start(ShardCall call, in Operation operation)
    {
        order.Add(call);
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

    private void Hold(ShardCall call, in Operation operation)
    {
        (OperationKind kind, OperationFlags flags, ulong principal) = (operation.Kind, operation.Flags, operation.Principal);
        (byte[] key, byte[] value) = (operation.Key.ToArray(), operation.Value.ToArray());
        Hold(
            () => Admit(call) == CallStart.Now && server.Bulk.TryEnter(call),
            () => Start(call, new Operation { Kind = kind, Flags = flags, Principal = principal, Key = key, Value = value }));
    }
}
