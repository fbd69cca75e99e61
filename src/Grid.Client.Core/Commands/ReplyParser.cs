using Grid.Client.Operations;
using Grid.Formats.Binary;
using Grid.Formats.Commands;

namespace Grid.Client.Commands;

/// <summary>Reads a RESP3 reply that is not a failure.</summary>
internal delegate T ReplyReader<out T>(ref RespReader reply, object? state);

/// <summary>Converts the reply of a command to a result or an exception. Keep it in a static field, so that a call allocates nothing.</summary>
internal sealed class ReplyParser<T>
{
    public ReplyParser(ReplyReader<T> reader)
    {
        Reader = reader;
        ResultReader = (operation, in result) => Parse(result.Value, operation.State, operation.Keyspace);
    }

    public ReplyReader<T> Reader { get; }

    /// <summary>Whether the command is an increment, whose generic errors mean that the stored value is not a suitable number.</summary>
    public bool IsCounter { get; init; }

    /// <summary>The code of an error that is a normal outcome of the command, and the result that stands for it.</summary>
    public (string Code, T Result)? Tolerated { get; init; }

    /// <summary>The code of an error that is a normal outcome, and whose text the reader converts.</summary>
    public string? ReadErrorCode { get; init; }

    /// <summary>This parser as a reader of operation results.</summary>
    public ResultReader<T> ResultReader { get; }

    /// <summary>This parser for the reply to an unconditional batch that starts with its command.</summary>
    public ReplyParser<T> FirstInBatch => field ??= new(ReadFirst) { IsCounter = IsCounter, Tolerated = Tolerated };

    /// <exception cref="GridException">The reply is an error, or it contains a value that cannot be deserialized.</exception>
    public T Parse(ReadOnlySpan<byte> reply, object? state, string keyspace)
    {
        GridException? error = CommandErrors.Of(reply, keyspace, IsCounter);
        if (error is not null && !(error is GridCommandException outcome && outcome.Code == ReadErrorCode))
            return error is GridCommandException other && other.Code == Tolerated?.Code ? Tolerated.Value.Result : throw error;
        RespReader reader = new(reply);
        try
        {
            return Reader(ref reader, state);
        }
        catch (Exception failure) when (failure is not (GridException or MalformedException))
        {
            // The reply to a pop has the only copy of its elements.
            throw new GridSerializationException(
                $"A command on keyspace '{keyspace}' succeeded, but a value in its reply could not be read as the requested type: " +
                $"{failure.Message} Use the serializer and type that it was written with. Data[\"Values\"] has the reply's values as bytes.",
                failure)
            { Keyspace = keyspace, Data = { ["Values"] = PutBackCommand.ValuesOf(reply) } };
        }
    }

    private T ReadFirst(ref RespReader reply, object? state)
    {
        reply.Read();
        return Reader(ref reply, state);
    }
}
