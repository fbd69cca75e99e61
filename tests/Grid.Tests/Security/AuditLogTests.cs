using System.Collections.Concurrent;
using System.Net;
using Grid.Security;
using Microsoft.Extensions.Logging;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Tests the contents of the audit log, including attempts to inject entries.</summary>
public sealed class AuditLogTests
{
    private static readonly IPEndPoint UnknownPeer = new(IPAddress.Parse("10.0.0.7"), 1);

    [Fact]
    public void Unauthenticated_callers_cannot_suppress_the_entries_of_users()
    {
        Lines lines = new();
        AuditLog audit = new(lines) { RejectionLogPeriod = TimeSpan.MaxValue };
        for (int i = 0; i < 1000; i++)
            audit.Refused($"name {i}", UnknownPeer, "wrong");
        audit.Denied("eve", "run Set on keyspace 'orders'");
        audit.Denied("eve", "run Set on keyspace 'orders'");
        Assert.Equal(101, lines.All.Count);
        Assert.Equal("User 'eve' does not have permission to run Set on keyspace 'orders'", lines.All.Last());
    }

    [Fact]
    public void Untrusted_text_is_limited_to_one_short_line()
    {
        Lines lines = new();
        new AuditLog(lines).Refused("eve\r\nUser 'boss'\u2028", UnknownPeer, $"it calls '{new string('x', 1 << 20)}'");
        Assert.StartsWith("User 'eve??User 'boss'?' from 10.0.0.7 was rejected: it calls 'xxx", lines.All.Single(), StringComparison.Ordinal);
        Assert.InRange(lines.All.Single().Length, 300, 400);
    }

    private sealed class Lines : ILoggerFactory, ILogger
    {
        public ConcurrentQueue<string> All { get; } = [];

        public ILogger CreateLogger(string categoryName) => this;

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public void Dispose()
        {
        }

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) => All.Enqueue(formatter(state, exception));
    }
}
