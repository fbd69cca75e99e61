using Grid.Admin.Queues;
using Grid.Client;

namespace Grid.Admin.Data;

/// <summary>The first waiting and running jobs of a queue, and its recurring jobs.</summary>
internal sealed record JobPage(ShownJob[] Jobs, ShownSchedule[] Schedules, ShownRunningJob[] Running);

/// <summary>Lists and changes the subscriptions or jobs of the queue that a request's keyspace belongs to.</summary>
internal sealed class QueueEditor(IGrid grid, DataRequest request, CancellationToken token)
{
    private string Id => request.Id ?? throw new ArgumentException("the id is missing");

    private InspectedSubscriptions Subscriptions => new(grid, NameOf(QueueName.Stream, "durable stream provider"), request.Stream, token);

    private InspectedJobs Jobs => new(grid, NameOf(QueueName.Jobs, "work queue"), token);

    public Task<ShownSubscription[]> ListSubscriptionsAsync() => Subscriptions.ListAsync(request.PageSize);

    public Task<QueueChange> SkipAsync() => Subscriptions.SkipAsync(Id);

    public Task<QueueChange> RewindAsync() =>
        Subscriptions.RewindAsync(Id, request.Time ?? throw new ArgumentException("the time is missing"));

    public Task<QueueChange> UnsubscribeAsync() => Subscriptions.RemoveAsync(Id);

    public Task<QueueChange> RetireAsync() => Subscriptions.RetireAsync(Id);

    public async Task<JobPage> ListJobsAsync() => new(
        await Jobs.ListAsync(request.Id, request.PageSize),
        await Jobs.ListSchedulesAsync(),
        request.Id is null ? await Jobs.ListRunningAsync(request.PageSize) : []);

    public Task<QueueChange> TriggerAsync() => Jobs.TriggerAsync(Id);

    public Task<QueueChange> CancelAsync() => request.IfWaiting ? Jobs.CancelWaitingAsync(Id) : Jobs.CancelAsync(Id);

    public Task<QueueChange> UnscheduleAsync() => Jobs.UnscheduleAsync(Id);

    public Task<QueueChange> PauseAsync() => Jobs.PauseAsync();

    public Task<QueueChange> ResumeAsync() => Jobs.ResumeAsync();

    private string NameOf(string kind, string description) => QueueName.Of(request.Keyspace!) is { } queue && queue.Kind == kind
        ? queue.Name
        : throw new ArgumentException($"the keyspace does not belong to a {description}");
}
