@echo off
rem A double click on this file runs the stages of scripts/gpu-proof that need no Python, and leaves
rem the same logs in a new folder beside it. Its arguments go to selftest.
rem It has run only under Wine with a simulated driver: no real Windows and no GPU could be tried.
setlocal
title Gradmill's GPU report
if not exist "%~dp0gradmill.exe" goto packed
pushd "%~dp0"
set job=examples\proof
set failed=
set number=0
:next
set /a number+=1
set out=gpu-proof-%number%
if exist %out% goto next
mkdir %out%
copy %job%\pins.txt %out% >nul

echo This tests your GPU for about fifteen minutes. It downloads a model of 270 MB from
echo huggingface.co, and sends no result anywhere.
echo.
call :run version --version
call :run devices devices --json
set device=gpus
find "cuda:0" %out%\devices.log >nul
if not errorlevel 1 set device=cuda:0
if defined GRADMILL_DEVICE set device=%GRADMILL_DEVICE%
>%out%\device.txt echo %device%
rem Without --device, the report also says why no GPU was found.
set named=
if not %device%==gpus set named=--device %device%
call :run kernels selftest %named% --report %out%\kernels.json %*
call :tell kernels

for /f "tokens=1,2" %%a in (%job%\pins.txt) do if %%a==base set base=%%b
call :run pull pull %base%
if not %code%==0 goto offline
for /f "tokens=1-4" %%a in (%job%\pins.txt) do if %%a==train call :train %%b %%c %%d
call :run decoding generate %base% --device %device% --tokens 12 --prompts %job%\prompts.txt --out %out%\answers.jsonl
for /f "tokens=1-3" %%a in (%job%\pins.txt) do if %%a==answer call :answer "[%%b]" "[%%c]"
call :tell decoding
goto end

:offline
call :tell "hashes and decoding, as the model could not be downloaded"
:end
echo.
echo Whatever the result, please attach a zip of "%~dp0%out%" to an issue.
pause
if defined failed exit /b 1
exit /b 0

:run
set log=%out%\%1.log
set words=
:word
shift
if "%~1"=="" goto start
set words=%words% %1
goto word
:start
.\gradmill.exe %words% >%log% 2>&1
set code=%errorlevel%
>>%log% echo.
>>%log% echo ended: exit code %code%
exit /b

:tell
if %code%==0 (echo passed: %~1) else (echo FAILED: %~1)
if not %code%==0 set failed=yes
exit /b

:train
call :run train-%1 train %job%\job.json --set "profile=%2" --device %device% --json --out %out%\model
if exist %out%\model rmdir /s /q %out%\model
find "%3" %out%\train-%1.log >nul
if not errorlevel 1 goto trained
if %code%==0 if not exist %out%\gradients-*.safetensors call :run gradients-%1 grad %job%\job.json --set "profile=%2" --device %device% --out %out%\gradients-%1.safetensors
set code=1
:trained
call :tell "the hash of %2"
exit /b

:answer
find %1 %out%\answers.jsonl >nul 2>&1
if errorlevel 1 set code=1
find %2 %out%\answers.jsonl >nul 2>&1
if errorlevel 1 set code=1
exit /b

:packed
echo Please unpack the whole zip first: right-click it, and choose "Extract All".
pause
exit /b 4
