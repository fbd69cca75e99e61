using Grid.Client;
using Grid.Transport;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization;
using Xunit;

namespace Grid.Tests.Serialization;

/// <summary>Tests exceptions that leave a grain with a cause for which Orleans has no codec.</summary>
public sealed class ExceptionCauseTests
{
    private static readonly ServiceProvider Services = new ServiceCollection().AddSerializer().BuildServiceProvider();

    [Fact]
    public void An_exception_keeps_its_type_and_fields_and_names_its_cause()
    {
        GridIndeterminateException thrown = Assert.Throws<GridIndeterminateException>(static void () =>
            throw new GridIndeterminateException("unknown", new RequestLostException("closed")) { Keyspace = "orders", Data = { ["a"] = 1 } });

        GridIndeterminateException read = Assert.IsType<GridIndeterminateException>(Send(thrown));

        Assert.Equal(("unknown", "orders", 1), (read.Message, read.Keyspace, (int?)read.Data["a"]));
        Assert.StartsWith(thrown.StackTrace!, read.StackTrace, StringComparison.Ordinal);
        Assert.Equal("Grid.Transport.RequestLostException: closed", read.InnerException?.Message);
    }

    [Fact]
    public void Only_the_causes_that_cannot_be_serialized_are_replaced()
    {
        GridTimeoutException late = new("late", new IOException("read", new JobFailedException(new FormatException("bad"))));

        Exception read = Send(new GridUnavailableException("down", late));

        Exception? replaced = Assert.IsType<GridTimeoutException>(read.InnerException).InnerException;
        Assert.Equal("System.IO.IOException: read", replaced?.Message);
        Assert.Equal($"{typeof(JobFailedException)}: failed", replaced?.InnerException?.Message);
        Assert.Equal("bad", Assert.IsType<FormatException>(read.GetBaseException()).Message);
    }

    private static Exception Send(Exception failure)
    {
        Serializer serializer = Services.GetRequiredService<Serializer>();
        return serializer.Deserialize<Exception>(serializer.SerializeToArray(Services.GetRequiredService<DeepCopier>().Copy(failure)))!;
    }

    private sealed class JobFailedException(Exception cause) : Exception("failed", cause);
}
