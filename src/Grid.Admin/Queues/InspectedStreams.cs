using Grid.Client;
using Grid.DurableStreams;

namespace Grid.Admin.Queues;

/// <summary>The streams of one durable stream provider.</summary>
internal sealed class InspectedStreams(DurableStreamAdmin streams) : IInspectedQueue
{
    public static IInspectedQueue Open(IGrid grid, string name) => new InspectedStreams(grid.GetDurableStreamAdmin(name));

    public async Task<QueueStatus> GetStatusAsync(CancellationToken token)
    {
        DurableStreamStatus status = await streams.GetStatusAsync(token);
        return new QueueStatus(status.Lag, status.OldestAge.TotalSeconds, status.DeadLetters)
        {
            QuotaUsage = status.QuotaUsage,
            AbandonedSubscriptions = status.AbandonedSubscriptions,
            SetAsideSubscriptions = status.SetAsideSubscriptions,
        };
    }

    public async Task<IReadOnlyList<QueueDeadLetter>> GetDeadLettersAsync(StreamEntryId after, int count, CancellationToken token)
    {
        IReadOnlyList<StreamDeadLetter> letters = await streams.GetDeadLettersAsync(after, count, token);
        return [.. letters.Select(Describe)];
    }

    public async Task<bool> ReplayAsync(StreamEntryId id, CancellationToken token)
    {
        try
        {
            return await streams.ReplayDeadLetterAsync(id, token);
        }
        catch (InvalidOperationException unsubscribed)
        {
            throw new GridConflictException(unsubscribed.Message);
        }
    }

    public Task<bool> DiscardAsync(StreamEntryId id, CancellationToken token) => streams.DeleteDeadLetterAsync(id, token);

    private static QueueDeadLetter Describe(StreamDeadLetter letter) =>
        new(letter.Id, letter.FailedAt, $"{letter.StreamId} to {letter.Consumer}", letter.Error, letter.Payload)
        {
            ErrorDetails = letter.ErrorDetails,
            PayloadText = letter.PayloadText,
        };
}
