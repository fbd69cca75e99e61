namespace Grid.Replication.Layout;

/// <summary>The silos that take part in a layout while some are unproven. No balancing move ends on an unproven silo.</summary>
/// <param name="Silos">The input for the <see cref="MoveSchedule"/>.</param>
/// <param name="MayBalance">False while an unproven silo takes part, because balancing would give it a share.</param>
internal sealed record TrialLayout(LayoutSilo[] Silos, bool MayBalance)
{
    /// <summary>Leaves out the unproven silos that no shard needs.</summary>
    /// <param name="silos">The active silos.</param>
    /// <param name="present">The status of every shard.</param>
    /// <param name="replicas">The desired number of replicas.</param>
    public static TrialLayout Select(IReadOnlyCollection<LayoutSilo> silos, IEnumerable<ShardPresent> present, int replicas)
    {
        LayoutSilo[] staying = LayoutSilo.Staying(silos);
        LayoutSilo[] leaving = [.. silos.Except(staying)];
        HashSet<string> holders = [.. present.SelectMany(static shard => shard.Places.Copies)];

        // In a rollout, the remaining old silos would otherwise need memory for all of the data.
        bool isHolderLeaving = leaving.Any(silo => silo.Tenure != SiloTenure.Starting && holders.Contains(silo.Silo));
        List<LayoutSilo> receivers = [.. staying.Where(silo => TakesPart(silo, holders.Contains(silo.Silo), isHolderLeaving))];
        IEnumerable<LayoutSilo> reserve = staying.Except(receivers)
            .OrderBy(static silo => silo.Tenure)
            .ThenByDescending(silo => holders.Contains(silo.Silo))
            .ThenBy(static silo => silo.Silo, StringComparer.Ordinal);
        receivers.AddRange([.. reserve.Take(replicas + 1 - receivers.Count)]);
        return new TrialLayout([.. leaving, .. receivers], receivers.TrueForAll(static silo => silo.Tenure == SiloTenure.Proven));
    }

    /// <summary>The copies of a silo that is left out move to the others. That suits a starting one, unless it has them on disk.</summary>
    private static bool TakesPart(LayoutSilo silo, bool hasCopies, bool isHolderLeaving) => silo.Tenure switch
    {
        SiloTenure.Proven => true,
        SiloTenure.OnTrial => hasCopies || isHolderLeaving,
        _ => hasCopies && silo.Returns,
    };
}
