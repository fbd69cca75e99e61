using Grid.Client;
using Grid.Formats.Operations;
using Grid.Silo.Keyspaces;

namespace Grid.Silo.Conversion;

/// <summary>Stores an operator's request to start or cancel a conversion, which <see cref="ConversionLoop"/> carries out.</summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class ConversionRequests(
    ClusterKeyspaces keyspaces, RoutingChanges changes, IRoutingParticipants cluster, TimeProvider time)
{
    /// <summary>Adds and removes prefix rules. An empty keyspace gets them at once.</summary>
    /// <param name="keyspace">The keyspace.</param>
    /// <param name="added">The rules to add.</param>
    /// <param name="removed">The rules to remove.</param>
    /// <param name="silo">The silo that runs the conversion.</param>
    /// <returns>The conversion, or null if the keyspace has the rules now.</returns>
    /// <exception cref="GridException">The change was rejected.</exception>
    public async Task<RuleConversion?> ChangeAsync(string keyspace, string[] added, string[] removed, string silo)
    {
        KeyspacesState state = (await keyspaces.InspectAsync()).State;
        RoutingState before = state.Routing ?? new();
        string current = before.RulesOf(keyspace);
        PrefixRulesSetting setting = new(PrefixRules.Join(PrefixRules.Split(current).Except(removed).Concat(added)));
        if (before.Conversion is { IsActive: true, CancelReason: null } running
            && (running.Keyspace, running.Rules) == (keyspace, setting.Rules))
        {
            return running;
        }

        if (setting.Rules == current && !before.Frozen.Contains(keyspace))
            return null;
        Demand(keyspace, FindProblem(state, keyspace, setting));

        // The count also keeps a keyspace from being frozen while one of its shards is unavailable.
        if (await cluster.CountAsync(keyspace) == 0 && await changes.SetAsync([keyspace], setting) is null)
            return null;

        RuleConversion? started = null;
        await keyspaces.ChangeRoutingAsync((present, routing) =>
        {
            bool isOutdated = routing.RulesOf(keyspace) != current;
            Demand(keyspace, isOutdated ? "they were changed concurrently" : FindProblem(present, keyspace, setting));
            Demand(keyspace, routing.HasStore(keyspace) ? StoreRules.CannotConvert : null);
            started = new RuleConversion { Number = routing.Conversions + 1, Keyspace = keyspace, Rules = setting.Rules, Silo = silo };
            return routing.Freeze([keyspace], Guid.NewGuid().ToString("N")).With(started, time.GetUtcNow());
        });
        return started;
    }

    /// <summary>Makes the conversion of a keyspace move its entries back.</summary>
    /// <exception cref="GridException">The keyspace has no conversion that can still be canceled.</exception>
    public async Task<RuleConversion> CancelAsync(string keyspace)
    {
        RuleConversion? canceled = null;
        await keyspaces.ChangeRoutingAsync(routing =>
        {
            canceled = routing.Conversion is { IsActive: true } active && active.Keyspace == keyspace ? active : null;
            if (canceled is not { Phase: ConversionPhase.Preparing or ConversionPhase.Moving })
                return null;
            canceled = canceled.Cancel("An operator canceled the change.");
            return routing.With(canceled, time.GetUtcNow());
        });
        return canceled is { CancelReason: not null }
            ? canceled
            : throw new GridException($"Keyspace '{keyspace}' is not moving any entries, so there is nothing to cancel.");
    }

    private static string? FindProblem(KeyspacesState state, string keyspace, PrefixRulesSetting setting)
    {
        RoutingState routing = state.Routing ?? new();
        if (routing.Frozen is [var frozen, ..])
            return $"the routing of keyspace '{frozen}' is changing; try again when that has ended";
        if (state.LinkOf(keyspace) is { } link)
            return $"link '{link.Name}' follows another system into the keyspace; stop the link first";
        if (routing.SingleShard.ContainsKey(keyspace))
            return "the keyspace is in a single shard, where prefix rules have no effect";
        return PrefixRules.FindProblem(setting.Rules) ?? setting.FindProblem(routing, [keyspace]);
    }

    private static void Demand(string keyspace, string? problem)
    {
        if (problem is not null)
            throw new GridException($"The prefix rules of keyspace '{keyspace}' were not changed: {problem}.");
    }
}
