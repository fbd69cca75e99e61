using Grid.Formats.Buffers;
using Grid.Replication.Delta;
using Grid.Replication.FullSync;

namespace Grid.Tests.Simulation;

/// <content>Runs the replica's side of a delta sync, with other events between any two steps.</content>
internal sealed partial class SimReplica
{
    private const int DeltaCallTimeoutUs = 1_000_000;

    /// <summary>Patching has few steps, so they are far apart, to let faults hit them.</summary>
    private int MaxStepPauseUs => Core.Delta?.Phase == ComparisonPhase.Done ? 15_000 : 500;

    /// <summary>Starts the steps. Sometimes the replica's grain is reactivated at a random point among them.</summary>
    private void BeginDelta(long attach)
    {
        ContinueDeltaLater(attach);
        if (!_world.Happens(0.3))
            return;
        _world.After(_world.Random.Below(150_000), Silo, () => Turn(() =>
        {
            Vanish();
            _slot.StartReplica();
        }));
    }

    private void ContinueDeltaLater(long attach) => _world.After(_world.Random.Below(MaxStepPauseUs), Silo, () => Turn(() =>
    {
        if (Core.ContinueDelta(attach, Now, out PooledBuffer? request))
            ContinueDeltaLater(attach);
        if (request is null)
            return;
        Ask(attach, request.Span.ToArray());
        request.Release();
    }));

    private void Ask(long attach, byte[] request)
    {
        bool hasEnded = false;
        _world.CallShard(
            Silo,
            Silo.Known,
            _slot.Shard,
            DeltaCallTimeoutUs,
            (there, answered) => there.AnswerDelta(Silo.Name, attach, request, response => _world.Announce(there.Silo, Silo, () =>
            {
                answered();
                End(response);
            })),
            () => End([]));

        void End(byte[] response) => Turn(() =>
        {
            if (hasEnded)
                return;
            hasEnded = true;
            if (response.Length == 0)
            {
                _world.Oracles[_slot.Shard].NoteCause(Silo.Name, "a request of its delta sync was not answered");
            }
            else if (_world.Chaos && _world.Random.Chance(_world.Plan.ItemCorruption))
            {
                response[_world.Random.Below(response.Length)] ^= 0x10;
                _world.Oracles[_slot.Shard].OnDeltaCorrupted(Silo, attach);
            }

            Core.OnDeltaResponse(attach, response, Now);
            ContinueDeltaLater(attach);
        });
    }
}

/// <content>Runs the primary's side of a delta sync, with writes between any two steps.</content>
internal sealed partial class SimPrimary
{
    /// <summary>Often drops the backlog just before an attach, because the few writes of a simulation rarely exceed its limits.</summary>
    private void ExpireBacklog()
    {
        if (_world.Plan.Delta && _world.Happens(0.8))
            Copy.Log.DropBefore(Core.Links.Where(static link => link.Pins).Select(static link => link.NextOffset).Append(Core.Committed + 1).Min(), bytesKept: 0);
    }

    public void AnswerDelta(string silo, long attach, byte[] request, Action<byte[]> respond) => Turn(() =>
    {
        if (Core.FindDelta(silo, attach) is { } delta)
            AnswerLater(delta, delta.BeginResponse(request), respond);
        else
            respond([]);
    });

    private void AnswerLater(OutgoingDelta delta, DeltaResponse response, Action<byte[]> respond) =>
        _world.After(_world.Random.Below(1000), Silo, () =>
        {
            if (!delta.Source.Snapshot.IsDisposed && response.Step())
            {
                AnswerLater(delta, response, respond);
                return;
            }

            PooledBuffer? item = delta.Source.Snapshot.IsDisposed ? null : delta.ToItem(response);
            respond(item?.Span.ToArray() ?? []);
            item?.Release();
            response.Dispose();
        });
}
