using Grid.Client;
using Grid.Client.Contracts.Operator;

namespace Grid.Admin;

/// <summary>Sends an operator's requests that change a link. Without a definite reply, it checks their effect.</summary>
/// <remarks>Every method throws <see cref="TimeoutException"/> if it cannot find out, with a message that says so.</remarks>
internal sealed class LinkRequests(IFollowGrain grain, TimeProvider time)
{
    /// <summary>A silo that missed the notification of a change loads it within ten seconds.</summary>
    private static readonly TimeSpan InquiryTime = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan InquiryInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan ReadTimeout = TimeSpan.FromSeconds(5);

    public async Task<FollowCheck> FollowAsync(FollowRequest request)
    {
        try
        {
            return await grain.FollowAsync(request).ConfigureAwait(false);
        }
        catch (Exception failure) when (IsIndefinite(failure) && !request.IsDryRun)
        {
            FollowStatus? link = await InquireAsync(request.Name, failure, found => found?.RequestId == request.Id).ConfigureAwait(false);
            return new FollowCheck
            {
                Keyspaces = [.. link!.Keyspaces],
                Warnings = [$"{Describe(failure)} The link was stored. To see the warnings about its source, add --dry-run."],
            };
        }
    }

    public Task<FollowOutcome> PromoteAsync(string name, PromoteRequest request) =>
        EndAsync(name, () => grain.PromoteLinkAsync(name, request), static link => link is null or { State: FollowState.Promoted });

    public Task<FollowOutcome> StopAsync(string name, bool force) =>
        EndAsync(name, () => grain.StopLinkAsync(name, force), static link => link is null);

    /// <summary>Silos reject a request with a <see cref="GridException"/>. Orleans and the stores have exceptions of their own.</summary>
    private static bool IsIndefinite(Exception failure) => failure is GridIndeterminateException or not GridException;

    private static string Describe(Exception failure) => $"The request got no definite reply ({failure.Message.TrimEnd('.')}).";

    private async Task<FollowOutcome> EndAsync(string name, Func<Task<FollowOutcome>> send, Func<FollowStatus?, bool> hasEnded)
    {
        // The absence of a link proves nothing unless it was there before.
        FollowStatus? before = Array.Find(await TryReadAsync().ConfigureAwait(false) ?? [], link => link.Name == name);
        try
        {
            return await send().ConfigureAwait(false);
        }
        catch (Exception failure) when (IsIndefinite(failure))
        {
            await InquireAsync(name, failure, link => before is not null && hasEnded(link)).ConfigureAwait(false);
            string note = $"{Describe(failure)} The link has ended, but the notes of that reply, such as what may be lost, are missing.";
            return new FollowOutcome([.. before!.Keyspaces], [note]);
        }
    }

    /// <summary>Returns the link, or null for none, as soon as it shows the effect of a request.</summary>
    private async Task<FollowStatus?> InquireAsync(string name, Exception failure, Func<FollowStatus?, bool> hasTakenEffect)
    {
        string state = "The status is unavailable too.";
        for (long began = time.GetTimestamp(); time.GetElapsedTime(began) < InquiryTime;)
        {
            if (await TryReadAsync().ConfigureAwait(false) is { } links)
            {
                FollowStatus? link = Array.Find(links, one => one.Name == name);
                if (hasTakenEffect(link))
                    return link;
                state = link is null
                    ? $"So far, the cluster has no link '{name}'."
                    : $"So far, the state of link '{name}' is {link.State.ToString().ToLowerInvariant()}. {link.Error}".TrimEnd();
            }

            await Task.Delay(InquiryInterval, time).ConfigureAwait(false);
        }

        throw new TimeoutException(
            $"{Describe(failure)} Its outcome is unknown, and it can still take effect. {state} Check 'grid follow status'; " +
            "repeating the request is safe.",
            failure);
    }

    private async Task<FollowStatus[]?> TryReadAsync()
    {
        try
        {
            return await grain.GetLinksAsync().WaitAsync(ReadTimeout, time).ConfigureAwait(false);
        }
        catch (Exception failure) when (failure is GridException or OrleansException or TimeoutException)
        {
            return null;
        }
    }
}
