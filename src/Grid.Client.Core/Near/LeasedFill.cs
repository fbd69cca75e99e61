using Grid.Client.Operations;
using Grid.Formats.Operations;

namespace Grid.Client.Near;

/// <summary>Represents a get or a peek in its pipeline, and caches its result before the caller receives it.</summary>
internal sealed class LeasedFill : PendingOperation
{
    private readonly PendingOperation _caller;
    private readonly int _index;
    private readonly NearStore _store;
    private readonly NearEntry _placeholder;
    private readonly int _session;

    public LeasedFill(PendingOperation caller, int index, NearStore store, NearEntry placeholder, int session)
    {
        _caller = caller;
        _index = index;
        _store = store;
        _placeholder = placeholder;
        _session = session;
        StandFor(caller, caller.Keyspace);
        Order = caller.Order;
    }

    public override bool FollowsCache => _placeholder.IsPlaceholder;

    public override bool Accept(int index, int shard, in OperationResult result)
    {
        if (!TryClaim())
            return false;
        bool isOvertaken = _store.EndLeasedFill(_placeholder, Kind, result, _session);
        return _caller.Accept(_index, shard, isOvertaken ? _placeholder.ToResult(Kind) : result);
    }

    public override bool Fail(int index, Exception error) => TryClaim() && _caller.Fail(_index, error);

    public override void Signal() => _caller.Signal();

    protected override void SetCancelled(OperationCanceledException error) =>
        throw new InvalidOperationException("Only the caller has a token.");
}
