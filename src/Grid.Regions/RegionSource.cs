using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Grid.Formats.Mutations;
using Grid.Replication.Regions;
using Grid.Silo.Contracts;
using Microsoft.Extensions.Logging;

namespace Grid.Regions;

/// <summary>Follows another Grid; see src/docs/internals/following.md.</summary>
internal sealed class RegionSource(RegionConnector connector, TimeProvider time, ILogger logger) : IFollowSource
{
    /// <summary>The option with the source's <see cref="RegionDescription.DataId"/> when the operator last confirmed the link.</summary>
    public const string DataIdOption = "data-id";

    /// <summary>How long one attempt waits for a former source. Within it, the source is fenced as soon as it accepts a connection.</summary>
    private static readonly TimeSpan FenceWait = TimeSpan.FromMinutes(10);

    public IReadOnlyCollection<string> Schemes { get; } = [RegionUrl.Plain, RegionUrl.Encrypted];

    public async Task<FollowCheck> CheckAsync(FollowLink link, CancellationToken cancellation)
    {
        if (link.Keyspaces.Count == 0)
            return new FollowCheck { Problems = ["Name each keyspace to follow with --keyspace. 'grid keyspace list' on the source shows them."] };
        if (link.Options.Keys.FirstOrDefault(static name => name != DataIdOption) is { } unknown)
            return new FollowCheck { Problems = [$"A Grid source has no option '{unknown}'."] };
        try
        {
            await using RegionCluster source = await connector.ConnectAsync(link, cancellation);
            RegionDescription found = await source.DescribeAsync(link, cancellation);
            RegionDescription own = await connector.Local().DescribeAsync(link, cancellation);
            string? problem = found.Heads[0] == own.Heads[0] ? "The source is this cluster." : RegionPair.FindProblem(found, own.Heads.Length);
            List<string> warnings =
            [
                .. found.Keyspaces.Zip(own.Keyspaces).Where(static both => both.First.Settings != both.Second.Settings).Select(static both =>
                    $"Keyspace '{both.First.Name}' has other limits or lifetimes on the source. Those of this cluster apply after a promotion."),
            ];
            if (!await MayAdministerAsync(source, cancellation))
                warnings.Add("The link's user lacks the 'administer' permission on the source, so a promotion can neither freeze nor fence it.");
            return new FollowCheck
            {
                Description = $"Grid cluster '{RegionUrl.Parse(link.Source).ClusterId}' with {found.Heads.Length} shards",
                Keyspaces = [.. link.Keyspaces.Distinct()],
                Problems = problem is null ? [] : [problem],
                Warnings = [.. warnings],
                Options = new() { [DataIdOption] = found.DataId },
            };
        }
        catch (Exception failure) when (failure is FollowException or IOException or GridException or OrleansException or InvalidOperationException)
        {
            return new FollowCheck { Problems = [failure.Message] };
        }
    }

    public IFollowSession Open(IFollowTarget target) => new RegionSession(target, connector, time, logger);

    public async Task<string[]> PreparePromotionAsync(IFollowTarget target, CancellationToken cancellation)
    {
        RegionCluster local = connector.Local();
        SourcePosition[] positions = await new ShardWriter(target).LoadAsync(cancellation);
        RegionState state = RegionState.Of(target.Link);
        long highest = Math.Max(state.OtherEpoch, positions.Max(static one => one.IsValid ? EntryVersion.Epoch(one.Version) : 0));
        RegionDescription own = await EpochSkip.RunAsync(
            target,
            local,
            head => positions[head.Shard] is { IsValid: true } known ? (known.Mark, EntryVersion.Epoch(known.Version)) : (0, highest),
            EpochGap.ToPass,
            cancellation);
        bool hasRestarted = own.BranchId != state.BranchId;
        if (target.Link.IsForced || hasRestarted)
            return DescribeLoss([.. positions.Where(static position => position.IsValid)], hasRestarted);

        // Both sides are equal now, so the former source needs no sync if it continues from here.
        ulong[] cut = await local.TakeCutAsync(cancellation);
        long nowMs = time.GetUtcNow().ToUnixTimeMilliseconds();
        byte[][] seeds = [.. own.Heads.Select(head => new SourcePosition(head.Mark, cut[head.Shard], nowMs, []).ToArray())];
        await target.SaveStateAsync((state with { Seeds = seeds }).ToJson(), cancellation);
        return [];
    }

    public async Task FinishPromotionAsync(FollowLink link, CancellationToken cancellation)
    {
        if (link.Source == SourceSwitch.Fenced)
            return;
        await using RegionCluster source = await connector.ConnectAsync(link, cancellation, FenceWait);
        SwitchRequest request = new()
        {
            Attempt = PlannedSwitch.AttemptOf(link, number: 0),
            Name = link.Name,
            Keyspaces = [.. link.Keyspaces],
            Epoch = (await connector.Local().DescribeAsync(link, cancellation)).HighestEpoch,
            Seeds = link.IsForced ? [] : RegionState.Of(link).Seeds ?? [],
        };
        await source.WaitAsync(source.Grain.FenceAsync(request), cancellation);
    }

    private static async Task<bool> MayAdministerAsync(RegionCluster source, CancellationToken cancellation)
    {
        try
        {
            // No freeze matches this attempt, so nothing changes.
            await source.WaitAsync(source.Grain.ThawAsync(new SwitchAttempt("", 0, 0)), cancellation);
            return true;
        }
        catch (GridAccessDeniedException)
        {
            return false;
        }
    }

    private static string[] DescribeLoss(SourcePosition[] positions, bool hasRestarted)
    {
        // A former source that is frozen or fenced has no positions.
        if (positions.Length == 0)
            return ["This cluster has no position in the other cluster's log, so any write that the other has accepted may be lost."];
        (long earliest, long latest) = (positions.Min(static one => one.CompleteAtMs), positions.Max(static one => one.CompleteAtMs));
        return
        [
            $"Writes that the source accepted after {Format(earliest)} may be lost. No shard is known to be complete beyond {Format(latest)}. " +
                "The times are on the source's clock, and do not cover shards that were being synced.",
            .. hasRestarted
                ? (string[])["This cluster has restarted from disk since it last reached the source, so its last transactions may be partly applied."]
                : [],
            "The source's keyspaces become read-only as soon as this cluster reaches it. Keep clients away from it until then.",
            "If the source has other followers, let them follow this cluster before you promote one of them.",
        ];

        static string Format(long unixMs) => DateTimeOffset.FromUnixTimeMilliseconds(unixMs).ToString("yyyy-MM-dd HH:mm:ss.fff'Z'", null);
    }
}
