using Grid.Client;
using Grid.DurableStreams;

namespace Grid.Admin.Queues;

/// <summary>A subscription as the admin page and <c>grid queue</c> show it. Its names and its error are user data.</summary>
internal sealed record ShownSubscription(
    Guid Id, string Stream, string Consumer, string? ImplicitType, long Lag, double OldestAgeSeconds, int Attempts, string? LastError);

/// <summary>The subscriptions of a provider, as the admin page and <c>grid queue</c> use them.</summary>
/// <remarks>Invalid input throws <see cref="ArgumentException"/>, and an impossible change <see cref="GridConflictException"/>.</remarks>
/// <param name="grid">The grid.</param>
/// <param name="provider">The provider's name.</param>
/// <param name="stream">A stream as <c>NAMESPACE/KEY</c>, or null for all.</param>
/// <param name="token">Cancels the calls.</param>
internal sealed class InspectedSubscriptions(IGrid grid, string provider, string? stream, CancellationToken token)
{
    private const string Missing = "the subscription does not exist. If it is implicit and idle, also specify its stream";

    private DurableStreamAdmin Admin => grid.GetDurableStreamAdmin(provider);

    private StreamId? Stream => stream?.Split('/', 2) switch
    {
        null => null,
        [var name, { Length: > 0 } key] => StreamId.Create(name, key),
        _ => throw new ArgumentException("Write the stream as NAMESPACE/KEY."),
    };

    public async Task<ShownSubscription[]> ListAsync(int count) => [.. (await Admin.GetSubscriptionsAsync(Stream, count, token)).Select(Show)];

    public Task SkipAsync(string id) =>
        RequireAsync(Admin.SkipEventAsync(Parse(id), Stream, token), "the subscription does not exist, or has no undelivered event");

    public Task RewindAsync(string id, DateTimeOffset time) => time <= grid.TimeProvider.GetUtcNow()
        ? RequireAsync(Admin.RewindSubscriptionAsync(Parse(id), time, Stream, token), Missing)
        : throw new ArgumentException($"{time.UtcDateTime:s}Z is in the future. Check the time zone.");

    public Task RemoveAsync(string id) => RequireAsync(Admin.RemoveSubscriptionAsync(Parse(id), Stream, token), Missing);

    public Task RetireAsync(string type) =>
        RequireAsync(Admin.RetireGrainTypeAsync(GrainType.Create(type), token), "no grain type of that name subscribes implicitly");

    private static Guid Parse(string id) =>
        Guid.TryParse(id, out Guid parsed) ? parsed : throw new ArgumentException("The ID of a subscription is a UUID, as in its listing.");

    private static async Task RequireAsync(Task<bool> change, string problem)
    {
        try
        {
            if (!await change)
                throw new GridConflictException(problem);
        }
        catch (InvalidOperationException olderOwner)
        {
            throw new GridConflictException(olderOwner.Message);
        }
    }

    private static ShownSubscription Show(StreamSubscriptionStatus one)
    {
        string? type = one.IsImplicit ? $"{one.Consumer.Type}" : null;
        return new(one.Id, $"{one.StreamId}", $"{one.Consumer}", type, one.Lag, one.OldestAge.TotalSeconds, one.Attempts, one.LastError);
    }
}
