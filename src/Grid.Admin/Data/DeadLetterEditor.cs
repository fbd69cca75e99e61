using Grid.Admin.Queues;
using Grid.Client;

namespace Grid.Admin.Data;

/// <summary>A dead letter as the page shows it.</summary>
internal sealed record ShownDeadLetter(
    string Id, DateTimeOffset FailedAt, string Subject, string Error, ShownBytes Payload, string? ErrorDetails);

/// <summary>A page of dead letters, and the cursor of the next page if there may be one.</summary>
internal sealed record DeadLetterPage(IReadOnlyList<ShownDeadLetter> Items, string? Cursor);

/// <summary>Lists, replays and discards the dead letters of the queue that a request's keyspace belongs to.</summary>
internal sealed class DeadLetterEditor(IGrid grid, DataRequest request, CancellationToken token)
{
    private const int MaxPayloadBytes = 2048;

    private readonly IInspectedQueue _queue = QueueName.Of(request.Keyspace!)?.Open(grid)
        ?? throw new ArgumentException("the keyspace does not belong to a work queue or a durable stream provider");

    private StreamEntryId Id => StreamEntryId.Parse(request.Id ?? throw new ArgumentException("the id is missing"));

    public async Task<DeadLetterPage> ListAsync()
    {
        StreamEntryId after = request.Cursor is null ? default : StreamEntryId.Parse(request.Cursor);
        IReadOnlyList<QueueDeadLetter> letters = await _queue.GetDeadLettersAsync(after, request.PageSize, token);
        return new DeadLetterPage([.. letters.Select(Show)], letters.Count == request.PageSize ? $"{letters[^1].Id}" : null);
    }

    public async Task<ActionAnswer> ReplayAsync() => AnswerFor(await _queue.ReplayAsync(Id, token));

    public async Task<ActionAnswer> DiscardAsync() => AnswerFor(await _queue.DiscardAsync(Id, token));

    private static ActionAnswer AnswerFor(bool existed) => existed ? new ActionAnswer(null) : throw new KeyNotFoundException();

    private static ShownDeadLetter Show(QueueDeadLetter letter)
    {
        var payload = ShownBytes.Of(letter.ReadablePayload.Span, MaxPayloadBytes);
        return new ShownDeadLetter($"{letter.Id}", letter.FailedAt, letter.Subject, letter.Error, payload, letter.ErrorDetails);
    }
}
