using System.Net;

namespace Grid.Kubernetes;

/// <summary>Repeats a throttled request, and holds back the silo's other requests for as long as the API server asks.</summary>
/// <remarks>Thread-safe. The request's own timeout limits the repetitions.</remarks>
internal sealed class RetryAfterHandler(TimeProvider time) : DelegatingHandler
{
    private static readonly TimeSpan MinPause = TimeSpan.FromSeconds(1);

    /// <summary>The longest pause that the API server's flow control asks for. A proxy must not keep the silo away for longer.</summary>
    private static readonly TimeSpan MaxPause = TimeSpan.FromSeconds(32);

    private volatile Task _pause = Task.CompletedTask;

    /// <summary>Whether requests are being held back.</summary>
    public bool IsThrottled => !_pause.IsCompleted;

    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
    {
        while (true)
        {
            await _pause.WaitAsync(cancellationToken).ConfigureAwait(false);
            HttpResponseMessage response = await base.SendAsync(request, cancellationToken).ConfigureAwait(false);
            if (response.StatusCode != HttpStatusCode.TooManyRequests)
            {
                // The client library would read the body synchronously, and without the request's timeout.
                await response.Content.LoadIntoBufferAsync(cancellationToken).ConfigureAwait(false);
                return response;
            }

            using (response)
            {
                TimeSpan asked = response.Headers.RetryAfter?.Delta ?? MinPause;
                _pause = Task.Delay(new TimeSpan(Math.Clamp(asked.Ticks, MinPause.Ticks, MaxPause.Ticks)), time, CancellationToken.None);
            }
        }
    }
}
