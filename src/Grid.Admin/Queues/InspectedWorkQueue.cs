using System.Runtime.CompilerServices;
using Grid.Client;
using Grid.WorkQueues;

namespace Grid.Admin.Queues;

internal sealed class InspectedWorkQueue(WorkQueue queue) : IInspectedQueue
{
    /// <summary>Not inlined, because compiling the caller would then load the library.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    public static IInspectedQueue Open(IGrid grid, string name) => new InspectedWorkQueue(grid.GetWorkQueue(name));

    public async Task<QueueStatus> GetStatusAsync(CancellationToken token)
    {
        WorkQueueStatus status = await queue.GetStatusAsync(token);
        return new QueueStatus(status.Ready, status.OldestAge.TotalSeconds, status.DeadLetters, status.Running, status.Delayed, status.IsPaused);
    }

    public async Task<IReadOnlyList<QueueDeadLetter>> GetDeadLettersAsync(StreamEntryId after, int count, CancellationToken token)
    {
        IReadOnlyList<DeadLetter> letters = await queue.GetDeadLettersAsync(after, count, token);
        return [.. letters.Select(Describe)];
    }

    public Task<bool> ReplayAsync(StreamEntryId id, CancellationToken token) => queue.ReplayDeadLetterAsync(id, token);

    public Task<bool> DiscardAsync(StreamEntryId id, CancellationToken token) => queue.DeleteDeadLetterAsync(id, token);

    private static QueueDeadLetter Describe(DeadLetter letter) =>
        new(letter.Id, letter.FailedAt, $"{letter.JobId}", letter.Error, letter.Payload) { ErrorDetails = letter.ErrorDetails };
}
