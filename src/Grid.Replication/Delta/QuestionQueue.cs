using Grid.Formats.Binary;
using Grid.Formats.Buffers;

namespace Grid.Replication.Delta;

/// <summary>Handles an answer in steps, and can ask further questions.</summary>
internal delegate IEnumerable<bool> AnswerHandler(ReadOnlyMemory<byte> answer);

/// <summary>Batches a comparison's questions into requests, and passes each answer to its handler.</summary>
internal sealed class QuestionQueue
{
    /// <summary>More than the source answers in one response.</summary>
    private const int MaxQuestionsPerRequest = 512;

    private readonly LinkedList<(byte[] Bytes, AnswerHandler Handle)> _questions = [];
    private int _sent;

    public bool IsEmpty => _questions.Count == 0;

    /// <summary>The size of all questions and answers so far. A repeated question counts once.</summary>
    public long Bytes { get; private set; }

    public void Ask(QuestionKind kind, Action<PooledBuffer> writeFields, AnswerHandler handle)
    {
        PooledBuffer question = PooledBuffer.Rent(256);
        question.WriteByte((byte)kind);
        writeFields(question);
        _questions.AddLast((question.Span.ToArray(), handle));
        Bytes += question.Length;
        question.Release();
    }

    /// <summary>Writes the oldest unanswered questions.</summary>
    public void WriteRequest(PooledBuffer request, int maxBytes)
    {
        _sent = 0;
        foreach ((byte[] bytes, _) in _questions)
        {
            request.WriteBytes(bytes);
            if (++_sent == MaxQuestionsPerRequest || request.Length >= maxBytes)
                break;
        }
    }

    /// <summary>Returns the steps that handle the response to the last request. Questions without an answer remain in the queue.</summary>
    /// <exception cref="MalformedException">The response has no answer, or more answers than questions.</exception>
    public IEnumerable<bool> Handle(ReadOnlyMemory<byte> response)
    {
        Bytes += response.Length;
        do
        {
            if (_sent-- == 0)
                throw new MalformedException("A response has more answers than its request had questions.");
            AnswerHandler handle = _questions.First!.Value.Handle;
            _questions.RemoveFirst();
            foreach (bool step in handle(DeltaFormat.TakeBytes(ref response)))
                yield return step;
            yield return true;
        }
        while (!response.IsEmpty);
    }
}
