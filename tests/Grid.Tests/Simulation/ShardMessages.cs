using Grid.Commands.Transactions;
using Grid.Formats.Transactions;
using Grid.Replication.Copies;
using Grid.Replication.Time;
using Grid.Replication.Transactions;

namespace Grid.Tests.Simulation;

/// <summary>
/// Carries the messages of transactions from a primary to other shards. They are delayed, reordered, lost and repeated, and may reach a
/// primary that has been replaced.
/// </summary>
internal sealed class ShardMessages(SimPrimary sender) : IShardMessenger
{
    private const int MaxRepeatDelayUs = 1_000_000;

    /// <summary>A script that still fetches in this round has had a scout.</summary>
    private const int LateRound = 14;

    private readonly World _world = sender.Silo.World;

    public void Send(int shard, ReadOnlySpan<byte> message)
    {
        // The procedure of a silo that has died still returns.
        if (!sender.Silo.Up)
            return;
        TransactionMessage read = TransactionMessage.Read(message);
        _world.Count($"Message{read.Kind}");
        if (read is { Kind: TransactionMessageKind.Fetch, Round: LateRound })
            _world.Count("LateFetch");
        if (HasUnfetchedRead(read))
            _world.Count("UnfetchedRead");
        _world.Note($"{sender.Silo.Name} shard {read.Sender} sends {read.Kind} of {read.Id}, round {read.Round}, to shard {shard}");
        _world.Oracles[read.Sender].OnMessage(sender, shard, read);
        byte[] bytes = message.ToArray();
        Route(shard, bytes);
        if (_world.Happens(_world.Plan.CallLost))
            _world.After(_world.Random.Below(_world.Random.Chance(0.5) ? 10_000 : MaxRepeatDelayUs), null, () => Route(shard, bytes));
    }

    public ShardCopy? FindLocalCopy(int shard) => sender.Silo.Slots.FirstOrDefault(slot => slot.Shard == shard)?.Copy;

    public Instant? ReadClock()
    {
        _world.Count("LocalValidation");
        return sender.Now;
    }

    private static bool HasUnfetchedRead(in TransactionMessage message)
    {
        if (message.Round != 1 || message.Kind is not (TransactionMessageKind.Prepare or TransactionMessageKind.Validate))
            return false;
        for (TransactionPart part = new(message.Body); part.MoveNext();)
        {
            if (part.Read != KeyRead.None)
                return true;
        }

        return false;
    }

    private void Route(int shard, byte[] message)
    {
        SimSilo? target = (_world.Happens(0.3) ? _world.AnyActivation(shard) : null) ?? _world.Directory[shard];
        if (target is not { Up: true, DeclaredDead: false } || target.Slot(shard).Primary is null)
            _world.Place(shard);
        if (target is null)
            return;
        _world.Announce(sender.Silo, target, () =>
        {
            Slot slot = target.Slot(shard);
            _world.Count("MessageDelivered");
            (slot.Ghosts.Count > 0 && _world.Random.Chance(0.5) ? slot.Ghosts[^1] : slot.Primary)?.Receive(message);
        });
    }
}
