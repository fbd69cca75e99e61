using System.IO.Pipelines;

namespace Grid.Transport;

/// <summary>The two directions of a connection.</summary>
public sealed record DuplexPipe(PipeReader Input, PipeWriter Output) : IDuplexPipe
{
    /// <summary>Creates the two ends of an in-memory connection.</summary>
    public static (DuplexPipe Client, DuplexPipe Server) CreateInMemory(PipeOptions options)
    {
        Pipe requests = new(options), replies = new(options);
        return (new DuplexPipe(replies.Reader, requests.Writer), new DuplexPipe(requests.Reader, replies.Writer));
    }
}
