using Grid.Silo;
using Grid.Silo.Copies;
using Grid.Storage;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Xunit;

namespace Grid.Tests.Silo;

/// <summary>Checks that memory is prepared before writers need it.</summary>
public sealed class PreparedMemoryTests
{
    [Fact]
    public async Task Memory_that_ran_low_before_activation_is_also_prepared()
    {
        PagePool pages = new();
        int perSlab = PagePool.SlabBytes >> PagePool.LargestPageLog2;
        for (int i = 0; i < 2 * perSlab; i++)
            pages.Rent(PagePool.LargestPageLog2);
        Lifecycle silo = new();
        using PreparedMemory memory = new(pages, NullLogger<PreparedMemory>.Instance);
        memory.Participate(silo);
        ILifecycleObserver work = silo.Observer!;
        await work.OnStart(TestContext.Current.CancellationToken);
        Assert.True(SpinWait.SpinUntil(() => pages.SlabBytesHeld == 3L * PagePool.SlabBytes, TimeSpan.FromMinutes(2)), "Nothing is made ready.");
        await work.OnStop(TestContext.Current.CancellationToken);
    }

    [Fact]
    public void An_application_can_turn_the_preparation_off()
    {
        PagePool pages = new();
        IOptions<GridProcessOptions> process = Options.Create(new GridProcessOptions { PrepareMemory = false });
        using PreparedMemory memory = new(pages, NullLogger<PreparedMemory>.Instance, process);

        Assert.True(memory.RunInlineAsync().IsCompletedSuccessfully);
        Assert.Null(pages.RunsLow);
    }

    private sealed class Lifecycle : ISiloLifecycle
    {
        public ILifecycleObserver? Observer { get; private set; }

        public int HighestCompletedStage => 0;

        public int LowestStoppedStage => 0;

        public IDisposable Subscribe(string observerName, int stage, ILifecycleObserver observer)
        {
            Observer = observer;
            return new MemoryStream();
        }
    }
}
