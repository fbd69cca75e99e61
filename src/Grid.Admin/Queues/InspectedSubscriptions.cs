using Grid.Client;
using Grid.DurableStreams;

namespace Grid.Admin.Queues;

/// <summary>A subscription as the admin page and <c>grid queue</c> show it. Its names and its error are user data.</summary>
internal sealed record ShownSubscription(
    Guid Id, string Stream, string Consumer, string? ImplicitType, long Lag, double OldestAgeSeconds, int Attempts, string? LastError)
{
    public DateTimeOffset? SetAsideAt { get; init; }
}

/// <summary>The subscriptions of a provider, as the admin page and <c>grid queue</c> use them.</summary>
/// <remarks>Invalid input throws <see cref="ArgumentException"/>, and an impossible change <see cref="GridConflictException"/>.</remarks>
/// <param name="grid">The grid.</param>
/// <param name="provider">The provider's name.</param>
/// <param name="stream">A stream as <c>NAMESPACE/KEY</c>, or null for all.</param>
/// <param name="token">Cancels the calls.</param>
internal sealed class InspectedSubscriptions(IGrid grid, string provider, string? stream, CancellationToken token)
{
    private const int MaxNamespaceParts = 16;
    private const string Missing = "the subscription does not exist. If it is implicit and idle, also specify its stream";

    private DurableStreamAdmin Admin => grid.GetDurableStreamAdmin(provider);

    public async Task<ShownSubscription[]> ListAsync(int count)
    {
        List<StreamSubscriptionStatus> found = [];
        foreach (StreamId? candidate in ParseStream(stream))
            found.AddRange(await Admin.GetSubscriptionsAsync(candidate, count, token));
        return [.. found.OrderByDescending(static one => (one.OldestAge, one.Lag)).Take(count).Select(Show)];
    }

    public async Task<QueueChange> SkipAsync(string id)
    {
        await ChangeAsync(of => Admin.SkipEventAsync(Parse(id), of, token), "the subscription does not exist, or has no undelivered event");
        return new();
    }

    public async Task<QueueChange> RewindAsync(string id, DateTimeOffset time)
    {
        if (time > grid.TimeProvider.GetUtcNow())
            throw new ArgumentException($"{time.UtcDateTime:s}Z is in the future. Check the time zone.");
        bool isPartial = false;
        await ChangeAsync(TryRewindAsync, Missing);
        return new(isPartial ? "some of the events have been trimmed. Delivery starts with the oldest retained event." : null);

        async Task<bool> TryRewindAsync(StreamId? of)
        {
            isPartial = await Admin.HasTrimmedEventsAsync(Parse(id), time, of, token);
            return await Admin.RewindSubscriptionAsync(Parse(id), time, of, token);
        }
    }

    public async Task<QueueChange> RemoveAsync(string id)
    {
        Guid parsed = Parse(id);
        bool isImplicit = Array.Exists(await ListAsync(int.MaxValue), one => one.Id == parsed && one.ImplicitType is not null);
        await ChangeAsync(of => Admin.RemoveSubscriptionAsync(parsed, of, token), Missing);
        return new(isImplicit ? "the subscription is implicit, so it continues with new events." : null);
    }

    public async Task<QueueChange> RetireAsync(string type) => await Admin.RetireGrainTypeAsync(GrainType.Create(type), token)
        ? new("this has no effect while a running silo has the grain class, and it removes no explicit subscription.")
        : throw new GridConflictException("no grain type of that name subscribes implicitly");

    private static Guid Parse(string id) =>
        Guid.TryParse(id, out Guid parsed) ? parsed : throw new ArgumentException("The ID of a subscription is a UUID, as in its listing.");

    /// <summary>Returns the streams that a text can name.</summary>
    /// <remarks>Both parts can contain slashes. Orleans prints a missing namespace as "null", and stores a GUID without hyphens.</remarks>
    private static List<StreamId?> ParseStream(string? text)
    {
        if (text is null)
            return [null];
        List<StreamId?> streams = [];
        foreach ((int slash, _) in text.SkipLast(1).Index().Where(static character => character.Item == '/').Take(MaxNamespaceParts))
        {
            string key = text[(slash + 1)..];
            string[] keys = Guid.TryParseExact(key, "D", out Guid guid) ? [$"{guid:N}", key] : [key];
            string[] namespaces = text[..slash] == "null" ? ["", "null"] : [text[..slash]];
            streams.AddRange(from name in namespaces from spelling in keys select (StreamId?)StreamId.Create(name, spelling));
        }

        return streams.Count > 0 ? streams : throw new ArgumentException("Write the stream as NAMESPACE/KEY.");
    }

    private async Task ChangeAsync(Func<StreamId?, Task<bool>> tryChange, string problem)
    {
        try
        {
            foreach (StreamId? candidate in ParseStream(stream))
            {
                if (await tryChange(candidate))
                    return;
            }
        }
        catch (InvalidOperationException olderOwner)
        {
            throw new GridConflictException(olderOwner.Message);
        }

        throw new GridConflictException(problem);
    }

    private static ShownSubscription Show(StreamSubscriptionStatus one)
    {
        string? type = one.IsImplicit ? $"{one.Consumer.Type}" : null;
        return new(one.Id, $"{one.StreamId}", $"{one.Consumer}", type, one.Lag, one.OldestAge.TotalSeconds, one.Attempts, one.LastError)
        {
            SetAsideAt = one.SetAsideAt,
        };
    }
}
