using System.Globalization;
using Grid.Replication.Replica;
using Grid.Silo.Resources;

namespace Grid.Silo.Shards;

/// <summary>Derives conditions from the events of one replica: a sync that keeps starting over, and corrupt payloads.</summary>
/// <remarks>Not thread-safe. Called from the replica's steps.</remarks>
internal sealed class SyncConditions(int shard, SiloConditions conditions)
{
    /// <summary>A handover or a restart also drops a load, but not this often in a row.</summary>
    private const int MaxRestarts = 3;

    private static readonly TimeSpan RestartsTime = TimeSpan.FromMinutes(5);

    private readonly string _subject = shard.ToString("D4", CultureInfo.InvariantCulture);
    private int _loads;

    /// <summary>Whether a snapshot has begun to arrive, and the replica has not been in sync since.</summary>
    public bool IsSyncing => _loads > 0;

    public void On(ReplicaEvent what)
    {
        switch (what)
        {
            case ReplicaEvent.LoadBegan when ++_loads > MaxRestarts:
                string restarts = $"The sync of shard {shard} to silo {conditions.SiloName} has started over {_loads - 1} times.";
                conditions.Raise(Condition.SyncRestarts, _subject, restarts, RestartsTime);
                break;
            case ReplicaEvent.LoadEnded or ReplicaEvent.DeltaEnded or ReplicaEvent.PartialResync:
                End();
                break;
            case ReplicaEvent.LoadDamaged or ReplicaEvent.LoadCorrupt or ReplicaEvent.CommandDamaged or ReplicaEvent.CommandsCorrupt:
                string corrupt = $"Silo {conditions.SiloName} has recently rejected corrupt data of shard {shard}. None of it was applied.";
                conditions.Raise(Condition.PayloadCorrupt, _subject, corrupt, SiloConditions.Recent);
                break;
        }
    }

    /// <summary>Ends the count, because the replica is in sync or no longer needed.</summary>
    public void End()
    {
        _loads = 0;
        conditions.Clear(Condition.SyncRestarts, _subject);
    }
}
