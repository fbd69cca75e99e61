namespace Grid.Client.Commands;

/// <summary>The shard's answer to a request for permits.</summary>
/// <param name="IsGranted">Whether the permits were taken.</param>
/// <param name="Available">The permits that remain.</param>
/// <param name="RetryAfter">For a denial, the time until enough permits are available.</param>
internal readonly record struct RateLimitDecision(bool IsGranted, long Available, TimeSpan RetryAfter);

/// <summary>Sends GRID.LIMIT with the parameters of one limiter. See the command for their meaning.</summary>
internal sealed record RateLimitCommand(bool IsTokenBucket, int Limit, long StepMs, int Parameter)
{
    private static readonly ReplyParser<RateLimitDecision> Decision = new(static (ref reply, _) =>
    {
        reply.Read();
        return new RateLimitDecision(reply.Read().Number != 0, reply.Read().Number, TimeSpan.FromMilliseconds(reply.Read().Number));
    });

    public ValueTask<RateLimitDecision> SendAsync(CommandChannel channel, GridKey key, int permits, CancellationToken token)
    {
        CommandBuilder command = CommandBuilder.Start("GRID.LIMIT"u8).Add(key.Bytes).Add(IsTokenBucket ? "BUCKET"u8 : "WINDOW"u8)
            .Add(Limit).Add(StepMs).Add(Parameter).Add(permits);
        return channel.SendAsync(CommandEffect.Write, key.Span, command, Decision, null, default, token);
    }
}
