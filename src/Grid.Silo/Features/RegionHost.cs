using Grid.Client.Contracts.Operator;
using Grid.Formats.Mutations;
using Grid.Formats.Queries;
using Grid.Regions;
using Grid.Silo.Contracts;
using Grid.Silo.Cuts;
using Grid.Silo.Keyspaces;
using Grid.Silo.Membership;

namespace Grid.Silo.Features;

/// <summary>Provides the cluster's silos, its cuts and the definitions of its keyspaces to the links between clusters.</summary>
internal sealed class RegionHost(
    SiloMembership membership, GridSettings settings, ClusterKeyspaces definitions, IGrainFactory grains, TimeProvider time) : IRegionHost
{
    public IReadOnlyList<string> ReachableSilos => membership.Current.Data.Reachable;

    public KeyspaceFacts FactsOf(RoutedKeyspace keyspace)
    {
        KeyspacesState state = definitions.State;
        IndexDefinition[] indexes = IndexRules.Decode(state).GetValueOrDefault(keyspace.Name, []);

        // A source's unverified index can still become a plain one. A follower's is unverified for as long as it follows.
        bool isFollowed = state.LinkOf(keyspace.Name) is not null;
        IEnumerable<IndexDefinition> unique = indexes.Where(index => index.Unique is not null && (index.Unique.IsVerified || isFollowed));
        return new KeyspaceFacts(
            keyspace.Name,
            definitions.SettingsOf(keyspace.Name).WithoutRouting() with { Version = null },
            [.. indexes.Select(static index => Convert.ToBase64String(index.Plain.Encode()))])
        {
            UniqueIndexes = [.. unique.Select(static index => index.Name)],
            PrefixRules = settings.Current.Routing.RulesOf(keyspace.Name)?.Text,
        };
    }

    public async Task<ulong[]> TakeCutAsync()
    {
        OperatorCutSource source = new(grains.GetGrain<IGridOperatorGrain>(0));
        CutPoint point = new(source, settings.Current.ShardCount, new CutSettings(), time);
        bool pauses = (await point.GetMarksAsync(default)).Any(static mark => mark.Decided > 0 || mark.InFlight > 0);
        try
        {
            if (pauses)
                await source.SetPausedAsync(true);
            await point.SetAsync(default);
            IReadOnlyList<ShardMark> marks = await point.GetMarksAsync(default);
            point.Confirm(marks);

            // A transaction that is in flight now could have a prepare record before the cut, and its decision after it.
            return marks.Any(static mark => mark.InFlight > 0)
                ? throw new InvalidOperationException("A transaction began while the cut was taken.")
                : [.. marks.Select(mark => EntryVersion.Pack(mark.Epoch, point.OffsetOf(mark.Shard)))];
        }
        catch (CutException changed)
        {
            throw new InvalidOperationException(changed.Message);
        }
        finally
        {
            if (pauses)
                await source.SetPausedAsync(false);
        }
    }
}
