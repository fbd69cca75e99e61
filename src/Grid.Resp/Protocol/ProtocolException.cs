namespace Grid.Resp.Protocol;

/// <summary>The input is not a valid request, so the connection cannot continue.</summary>
/// <param name="message">The problem, as the client sees it after <c>Protocol error:</c>.</param>
internal sealed class ProtocolException(string message) : Exception(message)
{
    /// <summary>Whether the input is HTTP. A web page can make a browser send it, so nothing after it may run.</summary>
    public bool IsHttp { get; init; }
}
