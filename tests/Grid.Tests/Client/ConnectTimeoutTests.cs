using Grid.Client.OrleansInternals;
using Microsoft.Extensions.Time.Testing;
using Orleans.Configuration;
using Xunit;

namespace Grid.Tests.Client;

/// <summary>Tests how the connection timeout follows the duration of handshakes.</summary>
public sealed class ConnectTimeoutTests
{
    private readonly FakeTimeProvider _time = new();

    [Theory]
    [InlineData(2, 0.1)]
    [InlineData(6, 3.0)]
    [InlineData(6, 3.0, 0.1, 2.0)]
    [InlineData(15, 10.0)]
    public void The_timeout_allows_for_the_slowest_recent_handshake(double expectedSeconds, params double[] handshakeSeconds)
    {
        ConnectionOptions options = new();

        Run(options, handshakeSeconds);

        Assert.Equal(expectedSeconds, options.OpenConnectionTimeout.TotalSeconds);
        _time.Advance(ConnectTimeout.ResetDelay);
        Assert.Equal(ConnectTimeout.Min, options.OpenConnectionTimeout);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_timeout_grows_with_each_attempt_only_while_the_client_starts_or_no_gateway_responds(bool isStarting)
    {
        ConnectionOptions options = new();
        ConnectTimeout timeout = new(_time);
        timeout.Adopt(options);
        timeout.SetStarting(isStarting);
        timeout.OnProbed(hasResponse: isStarting);

        Assert.Equal([2, 4, 8, 15, 15], Enumerable.Range(0, 5).Select(_ => TimeOut()));
        timeout.SetStarting(isStarting: false);
        timeout.OnProbed(hasResponse: true);
        Assert.Equal([2, 2], Enumerable.Range(0, 2).Select(_ => TimeOut()));

        double TimeOut()
        {
            TimeSpan limit = options.OpenConnectionTimeout;
            timeout.BeginHandshake();
            _time.Advance(limit);
            return limit.TotalSeconds;
        }
    }

    [Fact]
    public void The_timeout_of_an_application_stays()
    {
        ConnectionOptions options = new() { OpenConnectionTimeout = ConnectTimeout.Min };

        Run(options, [3]);

        Assert.Equal(ConnectTimeout.Min, options.OpenConnectionTimeout);
    }

    private void Run(ConnectionOptions options, double[] handshakeSeconds)
    {
        ConnectTimeout timeout = new(_time);
        timeout.Adopt(options);
        foreach (double seconds in handshakeSeconds)
        {
            ConnectTimeout.Handshake handshake = timeout.BeginHandshake();
            _time.Advance(TimeSpan.FromSeconds(seconds));
            handshake.Complete();
        }
    }
}
