using System.Reflection;
using System.Runtime.Loader;
using System.Text;
using Grid.Client;
using Grid.Tests.Pages;
using Xunit;

namespace Grid.Tests.Serialization;

/// <summary>Tests a second copy of Grid.Client.Core whose reflection is turned off, as the trimmer does.</summary>
public sealed class TrimmedProgramTests
{
    [Fact]
    public void Without_reflection_a_value_has_the_same_bytes_or_is_refused()
    {
        string[] golden = File.ReadAllLines(Path.Combine(Page.Root, "tests", "Grid.Tests", "Serialization", "golden-shared-1.txt"));
        string order = Encoding.UTF8.GetString(Sample.Of(TrimmedScenarios.CreateOrder()).Write(GoldenBytesTests.WithOrleans, Role.Value));

        // The first copy reads the switch only once, so the other tests keep their reflection.
        Assert.True(ReflectionSupport.IsEnabled);
        AppContext.SetSwitch(ReflectionSupport.Switch, isEnabled: false);
        try
        {
            AssemblyLoadContext copies = new(nameof(TrimmedProgramTests));
            copies.LoadFromAssemblyPath(typeof(IGrid).Assembly.Location);
            Assembly tests = copies.LoadFromAssemblyPath(typeof(TrimmedScenarios).Assembly.Location);
            MethodInfo run = tests.GetType(typeof(TrimmedScenarios).FullName!)!.GetMethod(nameof(TrimmedScenarios.FindFailures))!;
            string[] failures = (string[])run.Invoke(null, [golden, order])!;
            Assert.True(failures.Length == 0, string.Join('\n', failures));
        }
        finally
        {
            AppContext.SetSwitch(ReflectionSupport.Switch, isEnabled: true);
        }
    }
}
