using Grid.Client.Contracts.Operator;
using Grid.Following.Links;
using Grid.Silo.Contracts;

namespace Grid.Regions;

/// <summary>
/// The source's side of a promotion. Its keyspaces become read-only by a link of their own, which is frozen while the outcome is unknown,
/// and then either follows the successor or stays fenced.
/// </summary>
/// <remarks>Thread-safe.</remarks>
internal sealed class SourceSwitch(FollowLinks links, RegionConnector connector)
{
    /// <summary>The source of a link that only keeps keyspaces read-only.</summary>
    public const string Fenced = "grid://fenced";

    public SwitchAttempt[] Freezes => [.. links.All.Where(IsFrozen).Select(static link => RegionState.Of(link).Successor!)];

    /// <inheritdoc cref="IRegionGrain.FreezeAsync"/>
    /// <param name="request">The request.</param>
    /// <param name="own">This cluster.</param>
    public async Task FreezeAsync(SwitchRequest request, RegionDescription own)
    {
        RegionState state = new() { Successor = request.Attempt, IsFrozen = true, BranchId = own.BranchId };
        FollowLink frozen = NewLink(request, request.Keyspaces, state);
        if (request.Reverse is { } reverse)
        {
            Dictionary<string, string> options = new() { [RegionSource.DataIdOption] = request.DataId! };
            frozen = frozen with { Source = reverse, Secrets = request.ReverseSecrets, Options = options };
            await CheckReverseAsync(frozen, request.DataId!);
            frozen = await links.EncryptAsync(frozen);
        }

        if (Find(request.Attempt) is not { } earlier || !IsFrozen(earlier))
        {
            await links.AddAsync(frozen);
            return;
        }

        FollowLink? replaced = await links.UpdateAsync(earlier.Name, link =>
            IsFrozen(link) && RegionState.Of(link).Successor is { } known
            && (known.Run, known.Number).CompareTo((request.Attempt.Run, request.Attempt.Number)) <= 0
                ? link with { Source = frozen.Source, Secrets = frozen.Secrets, Options = frozen.Options, SourceState = frozen.SourceState }
                : null);
        if (replaced is null || !IsFrozen(replaced) || RegionState.Of(replaced).Successor != request.Attempt)
            throw new InvalidOperationException("An earlier switch is being undone on the source. Try again.");
    }

    /// <inheritdoc cref="IRegionGrain.ThawAsync"/>
    public async Task ThawAsync(SwitchAttempt attempt)
    {
        if (Find(attempt) is not { } frozen)
            return;
        await links.UpdateAsync(
            frozen.Name, link => IsFrozen(link) && RegionState.Of(link).Successor == attempt ? link with { Phase = FollowPhase.Stopping } : null);
        await links.RestartAsync(frozen.Name);
    }

    /// <inheritdoc cref="IRegionGrain.FenceAsync"/>
    public async Task FenceAsync(SwitchRequest request)
    {
        await links.RefreshAsync();
        if (Find(request.Attempt) is { } known)
        {
            await links.UpdateAsync(known.Name, link => IsFrozen(link) ? Unfreeze(link, request) : null);
            await links.RestartAsync(known.Name);
        }

        FollowLink[] overlapping =
            [.. links.All.Where(link => link.Phase != FollowPhase.Promoted && link.Keyspaces.Intersect(request.Keyspaces).Any())];
        if (Array.Find(overlapping, static link => link.Phase is not (FollowPhase.Following or FollowPhase.Failed) || IsFrozen(link))
            is { } ending)
            throw new InvalidOperationException($"Link '{ending.Name}' of the former source has to end before the keyspaces can be fenced.");
        string[] writable = [.. request.Keyspaces.Except(overlapping.SelectMany(static link => link.Keyspaces))];
        if (writable.Length > 0)
            await links.AddAsync(NewLink(request, writable, new RegionState { Successor = request.Attempt }));
    }

    private static bool IsFrozen(FollowLink link) => link.Phase == FollowPhase.Following && RegionState.Of(link).IsFrozen;

    private static FollowLink Unfreeze(FollowLink link, SwitchRequest request)
    {
        RegionState state = RegionState.Of(link) with { IsFrozen = false, OtherEpoch = request.Epoch };
        return request.Seeds.Length > 0 && link.Source != Fenced
            ? link with { SourceState = (state with { Seeds = request.Seeds }).ToJson() }
            : link with { Source = Fenced, Secrets = [], Options = [], SourceState = state.ToJson() };
    }

    private FollowLink? Find(SwitchAttempt attempt) => links.All.FirstOrDefault(link => RegionState.Of(link).Successor?.Follower == attempt.Follower);

    private FollowLink NewLink(SwitchRequest request, string[] keyspaces, RegionState state)
    {
        string name = request.Name;
        for (int i = 2; links.Find(name) is not null; i++)
            name = $"{request.Name}-{i}";
        string json = (state with { OtherEpoch = request.Epoch }).ToJson();
        return new FollowLink { Name = name, Source = Fenced, Keyspaces = [.. keyspaces], IsComplete = true, SourceState = json };
    }

    private async Task CheckReverseAsync(FollowLink link, string dataId)
    {
        try
        {
            await using RegionCluster successor = await connector.ConnectAsync(link, CancellationToken.None);
            if ((await successor.DescribeAsync(link, CancellationToken.None)).DataId == dataId)
                return;
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            throw new InvalidOperationException($"The source cannot follow this cluster at {link.Source}: {failure.Message}");
        }

        throw new InvalidOperationException($"From the source, {link.Source} leads to another cluster than this one. Correct --reverse.");
    }
}
