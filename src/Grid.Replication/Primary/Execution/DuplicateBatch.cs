using Grid.Formats.Buffers;

namespace Grid.Replication.Primary.Execution;

/// <summary>
/// A request whose batch number has been consumed. Its rejection is held while that batch is unfinished. If it overtook the reply, the client
/// would abandon the batch and send a copy, and calls that take longer than its resend interval would never complete.
/// </summary>
/// <param name="Client">The client.</param>
/// <param name="Number">The batch number.</param>
/// <param name="Token">Identifies the request to the output.</param>
/// <param name="Rejection">The reply.</param>
internal sealed record DuplicateBatch(ulong Client, long Number, object Token, PooledBuffer Rejection)
{
    public void Reject(PrimaryTerm term) => term.Output.Reply(Token, Rejection);
}
