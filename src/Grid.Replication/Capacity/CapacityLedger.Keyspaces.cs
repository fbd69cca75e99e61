using System.Runtime.InteropServices;

namespace Grid.Replication.Capacity;

/// <content>The limits of keyspaces. The usage that a deposed primary publishes is ignored.</content>
internal sealed partial class CapacityLedger
{
    /// <summary>Begins to count a shard's part of a keyspace, or changes the keyspace's settings.</summary>
    public void Track(ShardAccount shard, in KeyspaceUsage usage, Amount limit, bool isSingleShard)
    {
        lock (_lock)
        {
            if (shard.Owner is null)
                return;
            shard.Keyspaces[usage.Keyspace] = usage;
            KeyspaceAccount keyspace = CollectionsMarshal.GetValueRefOrAddDefault(_keyspaces, usage.Keyspace, out _) ??= new();
            (keyspace.Limit, keyspace.Evicts, keyspace.IsSingleShard) = (limit, usage.Policy != Storage.EvictionPolicy.None, isSingleShard);
            Recount(usage.Keyspace, keyspace);
            keyspace.Restrict(default, SiloCount);
            ForgetNominees(keyspace);
            RequestRound();
        }
    }

    /// <summary>Stops counting a shard's part of a keyspace.</summary>
    public void Untrack(ShardAccount shard, string name)
    {
        lock (_lock)
        {
            if (shard.Keyspaces.Remove(name))
                Recount();
        }
    }

    /// <summary>Updates a shard's part of a tracked keyspace.</summary>
    /// <returns>The keyspace's <see cref="KeyspaceAccount.Turnovers"/>.</returns>
    public double Publish(ShardAccount shard, in KeyspaceUsage usage)
    {
        lock (_lock)
        {
            if (shard.Owner is null)
                return 0;
            KeyspaceAccount keyspace = _keyspaces[usage.Keyspace];
            KeyspaceUsage before = shard.Keyspaces[usage.Keyspace];
            shard.Keyspaces[usage.Keyspace] = usage;
            keyspace.Local += usage.Used - before.Used;
            keyspace.CountWrites(usage.Writes - before.Writes);
            if (usage.Nominee != before.Nominee)
                ForgetNominees(keyspace);
            return keyspace.Turnovers;
        }
    }

    /// <summary>Counts a write in advance if it fits within its keyspace's limit. The next <see cref="Publish"/> replaces the estimate.</summary>
    /// <param name="shard">The writer.</param>
    /// <param name="name">The keyspace.</param>
    /// <param name="growth">The write's growth.</param>
    /// <param name="overflow">The amount that must be evicted for the write to fit.</param>
    public Admission Reserve(ShardAccount shard, string name, Amount growth, out Amount overflow)
    {
        lock (_lock)
        {
            overflow = default;
            if (shard.Owner is null)
                return Admission.Later;
            KeyspaceAccount keyspace = _keyspaces[name];
            overflow = keyspace.Total.Overflow(growth, keyspace.Limit);
            return overflow.IsPositive ? Admission.Full : Take(shard, name, keyspace, growth);
        }
    }

    /// <summary>Counts a write in advance that does not fit, if other shards can evict for it.</summary>
    public Admission ReserveBeyondLimit(ShardAccount shard, string name, Amount growth)
    {
        lock (_lock)
        {
            if (shard.Owner is null)
                return Admission.Later;
            KeyspaceAccount keyspace = _keyspaces[name];
            if (NomineesOf(name, keyspace).IsEmpty && keyspace.Total.Overflow(growth, keyspace.Limit).IsPositive)
                return Admission.Full;
            Admission admission = Take(shard, name, keyspace, growth);
            WakeEvictor(name, keyspace);
            return admission;
        }
    }

    /// <summary>Returns a keyspace's usage in the cluster, and the part of its excess that this silo's primaries must evict.</summary>
    public (Amount Total, Amount LocalExcess) UsageOf(string name)
    {
        lock (_lock)
            return _keyspaces.TryGetValue(name, out KeyspaceAccount? keyspace) ? (keyspace.Total, keyspace.LocalExcess) : default;
    }

    /// <summary>Returns the next victims under a keyspace's limit.</summary>
    public Nominees NomineesOf(string name)
    {
        lock (_lock)
            return _keyspaces.TryGetValue(name, out KeyspaceAccount? keyspace) ? NomineesOf(name, keyspace) : new Nominees(Shards, name);
    }

    private Nominees NomineesOf(string name, KeyspaceAccount keyspace) => keyspace.Nominees ??= new Nominees(Shards, name);

    private Admission Take(ShardAccount shard, string name, KeyspaceAccount keyspace, Amount growth)
    {
        if (!keyspace.Allows(growth))
            return Admission.Later;
        ref KeyspaceUsage usage = ref CollectionsMarshal.GetValueRefOrNullRef(shard.Keyspaces, name);
        usage = usage with { Used = usage.Used + growth };
        keyspace.Local += growth;
        if (keyspace.NeedsRenewal)
            RequestRound();
        return Admission.Admitted;
    }

    private void WakeEvictor(string name, KeyspaceAccount keyspace)
    {
        if (!keyspace.Evicts || !keyspace.Excess.IsPositive || NomineesOf(name, keyspace) is not { IsEmpty: false } nominees)
            return;
        if (keyspace.LocalExcess.IsPositive && nominees.FindEvictor(_silo, Now) is { } evictor)
            evictor.Wake!();
        else if (keyspace.IsShared)
            RequestRound();
    }

    private void ForgetNominees(KeyspaceAccount keyspace)
    {
        keyspace.Nominees = null;
        foreach (SiloAccount silo in _silos.Values)
            silo.Nominees = null;
    }

    /// <returns>False if no local primary has the keyspace.</returns>
    private bool Recount(string name, KeyspaceAccount keyspace)
    {
        Amount local = default;
        Amount remote = default;
        bool isUsed = false;
        foreach (ShardAccount shard in Shards)
        {
            if (!shard.Keyspaces.TryGetValue(name, out KeyspaceUsage usage))
                continue;
            if (shard.Owner == _silo)
                (local, isUsed) = (local + usage.Used, true);
            else
                remote += usage.Used;
        }

        (keyspace.Local, keyspace.Remote, keyspace.Nominees) = (local, remote, null);
        keyspace.IsShared = !_isAlone && !keyspace.IsSingleShard && keyspace.Limit != Amount.Unlimited;
        return isUsed;
    }
}
